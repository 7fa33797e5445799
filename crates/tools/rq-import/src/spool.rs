//! Makes any input seekable, so that it can be read more than once.

use std::{
    fs::File,
    io::{self, Read, Seek as _},
};

use rq_blob::{codec::Compression, timeout::while_responsive};
use rq_command::{Location, blocking::in_thread, cloud, files::unreadable};
use rq_terminal::{failure::Failure, progress::ProgressMode, terminal::StandardInput};

/// Opens a file, standard input for `-`, or a cloud object. Anything but a plain file is first decompressed into a
/// temporary file.
///
/// # Errors
/// It cannot be read, or there is no space for the temporary file.
pub(crate) async fn open(location: &Location, shown: ProgressMode) -> Result<File, Failure> {
    let name = location.input_name();
    let downloaded = match cloud::bucket(location)? {
        Some(bucket) => Some(cloud::download(&bucket, shown).await?),
        None => None,
    };
    let location = location.clone();
    let opened = in_thread(move |_| {
        let mut file = match (downloaded, location.local()) {
            (Some(file), _) => file,
            // Opening a pipe waits for its writer, which is no failure of a file system.
            (None, Some(path)) => while_responsive(path, |path| File::open(path))??,
            (None, None) => return decompressed(StandardInput::open()),
        };
        let data = file.metadata()?;
        if data.is_dir() {
            return Err(io::ErrorKind::IsADirectory.into());
        }
        if !data.is_file() {
            return decompressed(file);
        }
        let mut head = Vec::new();
        file.by_ref().take(Compression::MAGIC_BYTES as u64).read_to_end(&mut head)?;
        file.rewind()?;
        if Compression::detect(&head) == Compression::None { Ok(file) } else { decompressed(file) }
    });
    opened.await?.map_err(|error| unreadable(name, &error))
}

/// Decompresses a stream into an anonymous temporary file.
fn decompressed(mut stream: impl Read + Send + 'static) -> io::Result<File> {
    let mut head = Vec::new();
    stream.by_ref().take(Compression::MAGIC_BYTES as u64).read_to_end(&mut head)?;
    let whole = io::Cursor::new(head.clone()).chain(stream);
    let mut file = tempfile::tempfile()?;
    io::copy(&mut Compression::detect(&head).reader(whole)?, &mut file)?;
    file.rewind()?;
    Ok(file)
}
