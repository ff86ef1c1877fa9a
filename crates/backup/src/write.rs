//! Copies rows and blobs into a repository, skipping what it already has.

use crate::piece::{Cutter, PieceId};
use crate::{Catalog, Error, Extent, FileState, Origin, Repository, Row, TRANSFERS, file};
use async_trait::async_trait;
use bytes::Bytes;
use esker_index::backup::{Inventory, portable};
use esker_types::{BlobId, ClusterId, DataId, GroupId};
use futures::future::try_join_all;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use std::collections::{BTreeMap, BTreeSet};

/// Where blobs come from.
#[async_trait]
pub trait BlobSource: Sync {
    /// A blob's bytes. None if they are lost for good; an error if they may be readable later.
    async fn blob(&self, blob: BlobId, length: u64) -> Result<Option<Bytes>, Error>;
}

/// How much there was to copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copied {
    /// All bytes.
    pub bytes: u64,
    /// Those that the repository did not have yet.
    pub new_bytes: u64,
    /// Data that neither the repository nor the source has in full.
    pub missing: BTreeSet<DataId>,
}

impl Repository {
    /// Copies blobs, and adds them to `copied`.
    pub async fn copy_blobs(
        &self,
        blobs: &[(BlobId, u64)],
        source: &dyn BlobSource,
        copied: &mut Copied,
    ) -> Result<(), Error> {
        copied.bytes += blobs.iter().map(|(_, length)| length).sum::<u64>();
        let states = blobs.iter().zip(self.states(blobs, self.check).await?);
        let absent = states.filter(|((_, length), state)| *state != file::state_with(*length));
        let copies = absent.map(|(&(blob, length), state)| async move {
            let Some(bytes) = source.blob(blob, length).await? else {
                // An archived file is the last copy, not a loss.
                return Ok((blob, (state == FileState::Archived).then_some(0)));
            };
            let name = file::blob_name(blob);
            if bytes.len() as u64 != length {
                return Err(Error::Source(format!("{name} has {} bytes instead of {length}", bytes.len())));
            }
            self.write(&name, &bytes).await.map(|()| (blob, Some(length)))
        });
        let mut copies = stream::iter(copies).buffer_unordered(TRANSFERS);
        while let Some((blob, written)) = copies.try_next().await? {
            match written {
                Some(length) => copied.new_bytes += length,
                None => copied.missing.extend([blob.data]),
            }
        }
        Ok(())
    }
}

/// Copies the rows of an index, and lists the data that they use.
pub struct IndexWriter<'a> {
    repository: &'a Repository,
    is_key_row: fn(&[u8]) -> bool,
    groups: BTreeMap<GroupId, GroupWriter>,
    unwritten: Vec<(PieceId, Vec<u8>)>,
    copied: Copied,
}

#[derive(Default)]
struct GroupWriter {
    key_rows: Vec<Row>,
    inventory: Inventory,
    rows: Cutter,
    data: Cutter,
}

impl<'a> IndexWriter<'a> {
    /// `is_key_row` chooses the [`Catalog::key_rows`].
    pub fn new(repository: &'a Repository, is_key_row: fn(&[u8]) -> bool) -> IndexWriter<'a> {
        IndexWriter {
            repository,
            is_key_row,
            groups: BTreeMap::new(),
            unwritten: Vec::new(),
            copied: Copied::default(),
        }
    }

    /// Takes the next rows of a group, in key order.
    pub async fn add(&mut self, group: GroupId, rows: Vec<Row>) -> Result<(), Error> {
        for (key, value) in rows {
            let Some(value) = portable(&key, value)? else { continue };
            let writer = self.groups.entry(group).or_default();
            for (data, length) in writer.inventory.add(&key, &value)? {
                let entry =
                    (Bytes::copy_from_slice(data.as_bytes()), Bytes::copy_from_slice(&length.to_be_bytes()));
                self.unwritten.extend(writer.data.push(entry));
            }
            if (self.is_key_row)(&key) {
                writer.key_rows.push((key.clone(), value.clone()));
            }
            self.unwritten.extend(writer.rows.push((key, value)));
            if self.unwritten.len() >= TRANSFERS {
                self.flush().await?;
            }
        }
        Ok(())
    }

    /// All rows were added. The catalog is to be [committed](crate::Lease::commit) once its blobs are copied.
    pub async fn finish(
        mut self,
        cluster: ClusterId,
        origin: impl Fn(GroupId) -> Origin,
    ) -> Result<(Catalog, Copied), Error> {
        let mut groups = std::mem::take(&mut self.groups);
        let mut catalog = self
            .describe(
                groups.remove(&GroupId::DIRECTORY).unwrap_or_default(),
                cluster,
                origin(GroupId::DIRECTORY),
            )
            .await?;
        for (group, writer) in groups {
            catalog.further.insert(group, self.describe(writer, cluster, origin(group)).await?);
        }
        Ok((catalog, self.copied))
    }

    async fn describe(
        &mut self,
        writer: GroupWriter,
        cluster: ClusterId,
        origin: Origin,
    ) -> Result<Catalog, Error> {
        let GroupWriter { key_rows, inventory, mut rows, mut data } = writer;
        self.unwritten.extend(rows.cut().into_iter().chain(data.cut()));
        self.flush().await?;
        Ok(Catalog {
            cluster,
            origin,
            extent: Extent::Whole,
            time: inventory.group.time,
            level: inventory.group.level,
            buckets: inventory.buckets,
            key_rows,
            rows: rows.ids,
            data: data.ids,
            further: BTreeMap::new(),
        })
    }

    async fn flush(&mut self) -> Result<(), Error> {
        let repository = self.repository;
        let writes = self.unwritten.drain(..).map(|(id, content)| async move {
            let (name, length) = (id.name(), content.len() as u64);
            if repository.has(&name, length).await? {
                return Ok((length, 0));
            }
            repository.write(&name, &content).await.map(|()| (length, length))
        });
        for (bytes, new_bytes) in try_join_all(writes).await? {
            self.copied.bytes += bytes;
            self.copied.new_bytes += new_bytes;
        }
        Ok(())
    }
}
