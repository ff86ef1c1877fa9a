//! ZIP archives like those of `mc admin cluster … export`.

use std::io::Write as _;

/// An archive of these files, each a path and its text.
pub fn zip(files: impl IntoIterator<Item = (String, String)>) -> Vec<u8> {
    let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
    for (path, text) in files {
        let (mut entry, config) = archive.new_file(path).start().expect("in memory");
        let mut writer = config.wrap(&mut entry);
        writer.write_all(text.as_bytes()).expect("in memory");
        let (_, descriptor) = writer.finish().expect("in memory");
        entry.finish(descriptor).expect("in memory");
    }
    archive.finish().expect("in memory")
}
