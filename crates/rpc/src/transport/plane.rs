//! The planes, and the line that a connection opens with.

use std::io;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// What a connection is for. Each plane is served by tasks of its own, so that no amount of data delays a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Plane {
    /// Raft: log entries, votes, heartbeats, snapshots.
    Raft,
    /// Everything else: blobs, commands and queries of other nodes, control.
    Data,
}

/// Both lines have one length, so that reading a preface takes no byte of what follows.
const PREFACE_BYTES: usize = 13;
const RAFT: &[u8; PREFACE_BYTES] = b"esker/1 raft\n";
const DATA: &[u8; PREFACE_BYTES] = b"esker/1 data\n";
/// Comes before one of them on a connection to a disk's node, followed by the path's length in two bytes, and the path.
const DISK: &[u8; PREFACE_BYTES] = b"esker/1 disk\n";

/// A connection did not open as one of a node does.
#[derive(Debug, thiserror::Error)]
pub enum PrefaceError {
    /// It ended, or broke.
    #[error("the connection broke before its preface: {0}")]
    Io(#[from] io::Error),
    /// Something else speaks, or a node of another version.
    #[error("the connection opens with {0:?}, not with a preface of this version")]
    Unknown(String),
}

/// Opens a connection.
///
/// # Errors
/// The connection broke.
pub async fn write_preface(stream: &mut (impl AsyncWrite + Unpin), plane: Plane) -> io::Result<()> {
    let line = match plane {
        Plane::Raft => RAFT,
        Plane::Data => DATA,
    };
    stream.write_all(line).await?;
    stream.flush().await
}

/// Reads how a connection opens; not a byte more. The caller sets the deadline.
///
/// # Errors
/// The connection broke, or something else speaks.
pub async fn read_preface(stream: &mut (impl AsyncRead + Unpin)) -> Result<Plane, PrefaceError> {
    let mut line = [0; PREFACE_BYTES];
    stream.read_exact(&mut line).await?;
    plane_of(&line)
}

fn plane_of(line: &[u8; PREFACE_BYTES]) -> Result<Plane, PrefaceError> {
    match line {
        RAFT => Ok(Plane::Raft),
        DATA => Ok(Plane::Data),
        _ => Err(PrefaceError::Unknown(String::from_utf8_lossy(line).into_owned())),
    }
}

/// Opens a connection, which may be for the node on one disk.
pub(super) async fn write_opening(
    stream: &mut (impl AsyncWrite + Unpin),
    plane: Plane,
    disk: Option<&str>,
) -> io::Result<()> {
    if let Some(disk) = disk {
        let length = u16::try_from(disk.len()).map_err(io::Error::other)?;
        stream.write_all(&[&DISK[..], &length.to_be_bytes()[..], disk.as_bytes()].concat()).await?;
    }
    write_preface(stream, plane).await
}

/// Like [`read_preface`], and also returns the disk if the connection names one.
pub(super) async fn read_opening(
    stream: &mut (impl AsyncRead + Unpin),
) -> Result<(Plane, Option<String>), PrefaceError> {
    let mut line = [0; PREFACE_BYTES];
    stream.read_exact(&mut line).await?;
    if line != *DISK {
        return Ok((plane_of(&line)?, None));
    }
    let mut disk = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut disk).await?;
    Ok((read_preface(stream).await?, Some(String::from_utf8_lossy(&disk).into_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_preface_names_its_plane_and_takes_no_byte_of_what_follows() {
        for plane in [Plane::Raft, Plane::Data] {
            let (mut near, mut far) = tokio::io::duplex(64);
            write_preface(&mut near, plane).await.unwrap();
            near.write_all(b"PRI").await.unwrap();
            assert_eq!(read_preface(&mut far).await.unwrap(), plane);
            let mut rest = [0; 3];
            far.read_exact(&mut rest).await.unwrap();
            assert_eq!(&rest, b"PRI");
        }
    }

    #[tokio::test]
    async fn another_protocol_or_version_and_a_short_preface_are_refused() {
        for line in ["GET / HTTP/1.1\r\n", "esker/2 raft\n", "esker/1 raft "] {
            let error = read_preface(&mut line.as_bytes()).await.unwrap_err();
            assert!(matches!(error, PrefaceError::Unknown(_)), "{line:?}: {error}");
        }
        let error = read_preface(&mut &b"esker/1 r"[..]).await.unwrap_err();
        assert!(matches!(error, PrefaceError::Io(_)));
    }

    #[tokio::test]
    async fn a_cut_or_flipped_opening_is_refused_unless_only_its_path_changed() {
        let (disk, mut sent) = ("/srv/1", Vec::<u8>::new());
        write_opening(&mut sent, Plane::Data, Some(disk)).await.unwrap();
        assert_eq!(read_opening(&mut sent.as_slice()).await.unwrap(), (Plane::Data, Some(disk.to_owned())));
        let path = PREFACE_BYTES + 2..sent.len() - PREFACE_BYTES;
        for at in 0..sent.len() {
            assert!(read_opening(&mut &sent[..at]).await.is_err(), "{at} bytes");
            for bit in 0..8 {
                let mut flipped = [sent.as_slice(), b"PRI".as_slice()].concat();
                flipped[at] ^= 1 << bit;
                let mut rest = flipped.as_slice();
                let is_read = read_opening(&mut rest).await.is_ok();
                assert_eq!(is_read, path.contains(&at), "bit {bit} of byte {at}");
                assert!(!is_read || rest == b"PRI", "what follows belongs to HTTP/2");
            }
        }
    }
}
