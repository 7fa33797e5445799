//! Makes any input seekable, so that it can be read more than once.
//!
//! A compressed file is decompressed in each pass. So an invalid one is refused before all of it is decompressed.

use std::{
    fs::File,
    io::{self, Read, Seek as _},
};

use rq_blob::{codec::Compression, timeout::while_responsive};
use rq_command::{Location, blocking::in_thread, cloud, files::unreadable};
use rq_terminal::{
    failure::Failure,
    progress::{Progress, ProgressMode, WithProgress},
    terminal::StandardInput,
};

/// The file of an import.
pub(crate) struct Input {
    file: File,
    compression: Compression,
}

impl Input {
    /// Opens a file, standard input for `-`, or a cloud object. A stream is first copied into a temporary file.
    ///
    /// # Errors
    /// It cannot be read, or there is no space for the temporary file.
    pub(crate) async fn open(location: &Location, shown: ProgressMode) -> Result<Self, Failure> {
        let name = location.input_name();
        let downloaded = match cloud::bucket(location)? {
            Some(bucket) => Some(cloud::download(&bucket, shown).await?),
            None => None,
        };
        let location = location.clone();
        let opened = in_thread(move |_| {
            let file = match (downloaded, location.local()) {
                (Some(file), _) => file,
                // Opening a pipe waits for its writer, which is no failure of a file system.
                (None, Some(path)) => seekable(while_responsive(path, |path| File::open(path))??)?,
                (None, None) => spooled(StandardInput::open())?,
            };
            Self::of(file)
        });
        opened.await?.map_err(|error| unreadable(name, &error))
    }

    fn of(mut file: File) -> io::Result<Self> {
        let mut head = Vec::new();
        file.by_ref().take(Compression::MAGIC_BYTES as u64).read_to_end(&mut head)?;
        Ok(Self { file, compression: Compression::detect(&head) })
    }

    /// Reads the decompressed content from its beginning. An earlier reader must no longer be used.
    pub(crate) fn read(&self) -> io::Result<Box<dyn Read + Send>> {
        self.compression.reader(self.rewound()?)
    }

    /// Like [`Self::read`], and shows the progress of `activity`.
    pub(crate) fn read_with_progress(
        &self,
        activity: &'static str,
        shown: ProgressMode,
    ) -> io::Result<Box<dyn Read + Send>> {
        let progress = Progress::begin(activity, Some(self.file.metadata()?.len()), shown);
        self.compression.reader(WithProgress { inner: self.rewound()?, progress })
    }

    fn rewound(&self) -> io::Result<File> {
        let mut file = self.file.try_clone()?;
        file.rewind()?;
        Ok(file)
    }
}

fn seekable(file: File) -> io::Result<File> {
    let metadata = file.metadata()?;
    if metadata.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    if metadata.is_file() { Ok(file) } else { spooled(file) }
}

/// Copies a stream into an anonymous temporary file.
fn spooled(mut stream: impl Read) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    io::copy(&mut stream, &mut file)?;
    file.rewind()?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compressed_file_is_read_only_as_far_as_it_is_needed() {
        // A frame of zstd whose blocks each repeat one byte 128 Ki times: 8 GiB in all.
        let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x38];
        frame.extend([0x02, 0x00, 0x10, b'x'].repeat(1 << 16));
        let input = Input::of(spooled(&frame[..]).unwrap()).unwrap();

        for _ in 0..2 {
            let mut head = Vec::new();
            input.read().unwrap().take(1000).read_to_end(&mut head).unwrap();
            assert_eq!(head, [b'x'; 1000]);
            assert!((&input.file).stream_position().unwrap() < frame.len() as u64);
        }
    }
}
