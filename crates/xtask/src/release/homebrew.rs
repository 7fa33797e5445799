//! The Homebrew formula, which installs the archives.

use std::path::{Path, PathBuf};

use super::{VERSION, archive, read, sha256, write};
use crate::{cli::Processor, failure::Failure};

const TEMPLATE: &str = include_str!("../../../../bins/rqd/package/rq.rb");

/// Writes the formula if the directory has archives, including any copied from another machine.
/// Without a repository, the formula refers to the local files.
pub(crate) fn formula(
    directory: &Path,
    repository: Option<&str>,
) -> Result<Option<PathBuf>, Failure> {
    let (homepage, location) = match repository {
        Some(repository) => (
            format!("  homepage {}\n", ruby_string(repository)),
            format!("{}/releases/download/v{VERSION}", repository.trim_end_matches('/')),
        ),
        None => (String::new(), format!("file://{}", directory.display())),
    };
    let mut downloads = Vec::new();
    for system in ["macos", "linux"] {
        let mut blocks = String::new();
        for (processor, condition) in [(Processor::Arm64, "on_arm"), (Processor::Amd64, "on_intel")]
        {
            let name = archive::file_name(system, processor);
            if directory.join(&name).exists() {
                let url = ruby_string(&format!("{location}/{name}"));
                let checksum = sha256(&read(&directory.join(name))?);
                blocks += &format!(
                    "    {condition} do\n      url {url}\n      sha256 \"{checksum}\"\n    end\n"
                );
            }
        }
        if !blocks.is_empty() {
            downloads.push(format!("  on_{system} do\n{blocks}  end\n"));
        }
    }
    if downloads.is_empty() {
        return Ok(None);
    }
    let text = TEMPLATE
        .replace("@VERSION@", VERSION)
        .replace("@HOMEPAGE@", &homepage)
        .replace("@DOWNLOADS@", &downloads.join("\n"));
    let path = directory.join("rq.rb");
    write(&path, text)?;
    Ok(Some(path))
}

/// Quotes a text. Ruby has the escapes of Rust, and also interpolates after `#`.
fn ruby_string(text: &str) -> String {
    format!("{text:?}").replace('#', "\\#")
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_formula_lists_the_archives_that_exist() {
        let directory = tempfile::tempdir().unwrap();
        let text = |repository| {
            let path = formula(directory.path(), repository).unwrap()?;
            fs::read_to_string(path).ok()
        };
        assert_eq!(text(None), None);

        let name = format!("rq-{VERSION}-macos-arm64.tar.gz");
        fs::write(directory.path().join(&name), "abc").unwrap();
        let published = text(Some("https://example.org/rq/")).unwrap();
        let url = format!("https://example.org/rq/releases/download/v{VERSION}/{name}");
        let block =
            format!("on_macos do\n    on_arm do\n      url \"{url}\"\n      sha256 \"ba7816bf");
        assert!(published.contains(&block), "{published}");
        assert!(!published.contains("on_linux") && !published.contains('@'), "{published}");

        let local = text(None).unwrap();
        assert!(local.contains("url \"file:///") && !local.contains("homepage"), "{local}");
    }

    #[test]
    fn a_text_is_not_interpolated() {
        assert_eq!(ruby_string(r#"a"b#{c}"#), r#""a\"b\#{c}""#);
    }
}
