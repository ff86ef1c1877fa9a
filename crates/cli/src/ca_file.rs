//! A file of CA certificates that a command sends to the nodes.

use crate::Error;
use esker_client::text_file;
use std::path::Path;

const BYTES_MAX: u64 = 1 << 20;

/// Refuses a file with a private key, since the nodes store it unsealed. `flag` is the option that named the file.
pub(crate) fn read(path: &Path, flag: &str) -> Result<String, Error> {
    let text = text_file::read(path, BYTES_MAX).map_err(|error| Error::Usage(error.to_string()))?;
    if text.contains("PRIVATE KEY-----") {
        return Err(Error::Usage(format!(
            "{} contains a private key; give {flag} a file with only certificates",
            path.display()
        )));
    }
    Ok(text)
}
