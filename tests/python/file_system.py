"""s3fs, as pandas and Dask use it: files, their versions, and a partitioned data set."""

from with_s3fs import S3FileSystem

import sys

import pyarrow as pa
import pyarrow.parquet as pq

BUCKET = sys.argv[1]
PART = 5 << 20
fs = S3FileSystem(version_aware=True)
fs.mkdir(BUCKET)
fs.make_bucket_versioned(BUCKET)

# Appending to a large file copies it into the first part of an upload.
path = f"{BUCKET}/logs/größe 1+1.txt"
fs.pipe(path, b"a" * PART)
first = fs.info(path)["VersionId"]
with fs.open(path, "ab", block_size=PART) as file:
    file.write(b"end")
assert fs.cat_file(path, start=-4) == b"aend"
assert fs.cat_file(f"{path}?versionId={first}", start=PART - 2) == b"aa"
assert len(fs.object_version_info(path)) == 2
fs.put_tags(path, {"team": "red"})
fs.setxattr(path, owner="anna")
assert fs.get_tags(path) == {"team": "red"} and fs.getxattr(path, "owner") == "anna"

fs, rows = S3FileSystem(), f"{BUCKET}/rows"
table = pa.table({"id": range(3000), "year": [2020 + n % 3 for n in range(3000)]})
pq.write_to_dataset(table, rows, partition_cols=["year"], filesystem=fs)
assert len(fs.glob(f"{rows}/year=*/*.parquet")) == 3
read = pq.read_table(rows, filters=[("year", "=", 2021)], filesystem=fs)
assert read["id"].to_pylist() == list(range(1, 3000, 3))
fs.rm(rows, recursive=True)
assert fs.find(BUCKET) == [path]
print("ok")
