"""Applications with the settings of docs/applications.md. Each writes, and then reads back without its local state.

The argument names one of them. Their libraries are imported where they are used, since each takes seconds.
"""

import hashlib
import json
import os
import random
import shutil
import sqlite3
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from importlib import metadata
from pathlib import Path
from urllib.parse import urlsplit

from peers import application, own_port, run, running, serving
from stores import Store, eventually

ESKER, BUCKET, MIB = Store.esker(), "data", 1 << 20
ADDRESS = urlsplit(ESKER.url)
KEYS = {"AWS_ACCESS_KEY_ID": ESKER.access_key, "AWS_SECRET_ACCESS_KEY": ESKER.secret_key}
# Large enough to be uploaded in parts by all but DVC.
LARGE = random.Random(1).randbytes(30 * MIB)
FILES = {"empty": b"", "folder/a b+c=é.txt": b"small", "large": LARGE}


def keys() -> list[str]:
    return [version.key for version in ESKER.versions(BUCKET) if version.is_latest and not version.is_marker]


def has_parts() -> bool:
    return any("-" in version.etag for version in ESKER.versions(BUCKET))


def write_tree(root: Path, files: dict[str, bytes]) -> None:
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)


def read_tree(root: Path) -> dict[str, bytes]:
    return {str(file.relative_to(root)): file.read_bytes() for file in root.rglob("*") if file.is_file()}


def duckdb() -> None:
    from duckdb import connect

    # Nothing else of that package is used, and DuckDB checks its makers' signature on this file.
    (httpfs,) = (file.locate() for file in metadata.files("duckdb-extension-httpfs") if file.suffix == ".duckdb_extension")

    def sql(text: str) -> list[tuple[int, ...]]:
        with connect(config={"autoinstall_known_extensions": False, "allow_community_extensions": False}) as database:
            database.load_extension(str(httpfs))
            database.execute(f"""CREATE SECRET (TYPE s3, KEY_ID '{ESKER.access_key}', SECRET '{ESKER.secret_key}',
                ENDPOINT '{ADDRESS.netloc}', URL_STYLE 'path', USE_SSL false)""")
            return database.execute(text).fetchall()

    # The second round overwrites the first.
    for count in (1000, 300_000):
        rows = f"SELECT n, md5(n::text) AS digest, n % 3 AS day FROM range({count}) AS t(n)"
        sql(f"COPY ({rows}) TO 's3://{BUCKET}/sales' (FORMAT parquet, PARTITION_BY day, OVERWRITE_OR_IGNORE)")
        found = sql(f"SELECT day, sum(n) FROM 's3://{BUCKET}/sales/*/*.parquet' WHERE digest = md5(n::text) GROUP BY day ORDER BY day")
        assert found == [(day, sum(range(day, count, 3))) for day in range(3)], found
    assert keys() == [f"sales/day={day}/data_0.parquet" for day in range(3)], keys()


def libcloud() -> None:
    from libcloud.storage.providers import get_driver
    from libcloud.storage.types import Provider

    driver = get_driver(Provider.MINIO)(ESKER.access_key, ESKER.secret_key, secure=False, host=ADDRESS.hostname, port=ADDRESS.port)
    driver.create_container("other")
    assert [container.name for container in driver.list_containers()] == [BUCKET, "other"]
    container = driver.get_container(BUCKET)
    write_tree(Path("up"), FILES)
    for name in FILES:
        container.upload_object(f"up/{name}", name, extra={"meta_data": {"team": "red"}})
    with Path("up/large").open("rb") as stream:
        container.upload_object_via_stream(stream, "streamed")
    assert {it.name: b"".join(it.as_stream()) for it in container.list_objects()} == FILES | {"streamed": LARGE}
    large = container.get_object("large")
    assert large.meta_data == {"team": "red"} and b"".join(large.range_as_stream(MIB, MIB + 9)) == LARGE[MIB : MIB + 9]
    assert all(it.delete() for it in container.list_objects())
    assert has_parts() and not keys()


def pyiceberg() -> None:
    import pyarrow
    from pyiceberg.catalog.sql import SqlCatalog

    # Without a region it would ask Amazon for the bucket's.
    settings = {"s3.endpoint": ESKER.url, "s3.region": "us-east-1"}
    settings |= {"s3.access-key-id": ESKER.access_key, "s3.secret-access-key": ESKER.secret_key}
    catalog = SqlCatalog("test", uri="sqlite:///catalog.db", warehouse=f"s3://{BUCKET}", **settings)

    def numbers(snapshot: int | None = None) -> list[int]:
        return sorted(catalog.load_table("shop.sales").scan(snapshot_id=snapshot).to_arrow()["n"].to_pylist())

    rows = pyarrow.table({"n": range(2000)})
    catalog.create_namespace("shop")
    table = catalog.create_table("shop.sales", rows.schema)
    table.append(rows[:1000])
    first = table.metadata.current_snapshot_id
    table.append(rows[1000:])
    table.delete("n < 500")
    assert numbers() == list(range(500, 2000))
    table.overwrite(rows[:3])
    assert numbers() == [0, 1, 2] and numbers(first) == list(range(1000)) and keys()
    catalog.purge_table("shop.sales")
    # Arrow leaves a marker in each folder that it empties.
    assert all(key.endswith("/") for key in keys()), keys()


def deltalake() -> None:
    import pyarrow
    from deltalake import DeltaTable, write_deltalake

    url, settings = f"s3://{BUCKET}/sales", KEYS | {"AWS_ENDPOINT_URL": ESKER.url, "AWS_REGION": "us-east-1", "AWS_ALLOW_HTTP": "true"}

    def table(version: int | None = None) -> DeltaTable:
        return DeltaTable(url, version=version, storage_options=settings)

    def append(to: str | DeltaTable, batch: int) -> None:
        write_deltalake(to, pyarrow.table({"n": range(batch * 100, batch * 100 + 100)}), mode="append", storage_options=settings)

    def numbers(version: int | None = None) -> list[int]:
        return sorted(table(version).to_pyarrow_table()["n"].to_pylist())

    append(url, 0)
    # All start from version 0, and only conditional writes keep them from overwriting each other's commits.
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(append, [table() for _ in range(8)], range(1, 9)))
    assert table().version() == 8 and numbers(0) == list(range(100))
    table().optimize.compact()
    table().vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False)
    assert numbers() == list(range(900))
    assert sum(key.endswith(".parquet") for key in keys()) == 1, keys()


def dvc() -> None:
    def call(line: str) -> None:
        variables = {"DVC_NO_ANALYTICS": "1", "DVC_SITE_CACHE_DIR": str(Path("site").resolve()), "CI": "true"}
        run([sys.executable, "-m", "dvc", *line.split()], KEYS | variables)

    def pulled(remote: str) -> dict[str, bytes]:
        for folder in ("set", ".dvc/cache", "site"):
            shutil.rmtree(folder)
        call(f"pull --remote {remote}")
        return read_tree(Path("set"))

    call("init --no-scm")
    Path(".dvc/config").write_text(f"""[core]
        no_scm = true
        check_update = false
        ['remote "hashed"']
        url = s3://{BUCKET}/hashed
        endpointurl = {ESKER.url}
        ['remote "versioned"']
        url = s3://{BUCKET}/versioned
        endpointurl = {ESKER.url}
        version_aware = true
    """)
    write_tree(Path("set"), FILES)
    call("add set")
    call("push --remote hashed")
    assert pulled("hashed") == FILES
    call("push --remote versioned")
    assert "versioned/set/large" in keys(), keys()
    ESKER.ok("DELETE", f"/{BUCKET}/versioned/set/large")
    ESKER.put(BUCKET, "versioned/set/empty", "overwritten")
    assert pulled("versioned") == FILES


def s3fs_fuse() -> None:
    @contextmanager
    def mounted(folder: Path) -> Iterator[Path]:
        folder.mkdir()
        command = [application("s3fs"), BUCKET, str(folder), "-f", "-o", f"url={ESKER.url},use_path_request_style"]
        try:
            with running("s3fs", command, KEYS, folder.is_mount):
                yield folder
        finally:
            run(["umount", "--lazy", str(folder)], {}, code=None)

    with mounted(Path("first")) as root:
        write_tree(root / "old", FILES | {"gone": b"x"})
        (root / "old/gone").unlink()
        (root / "old").rename(root / "new")
        # It copies the parts that did not change.
        with (root / "new/large").open("r+b") as file:
            file.seek(15 * MIB)
            file.write(b"edit")
        (root / "new/empty").chmod(0o600)
        (root / "link").symlink_to("new/empty")
    edited = LARGE[: 15 * MIB] + b"edit" + LARGE[15 * MIB + 4 :]
    with mounted(Path("second")) as root:
        assert sorted(entry.name for entry in root.iterdir()) == ["link", "new"]
        assert read_tree(root / "new") == FILES | {"large": edited}
        assert (root / "link").stat().st_mode & 0o777 == 0o600
    assert has_parts() and ESKER.ok("GET", f"/{BUCKET}/new/large").body == edited


def litestream() -> None:
    program, file = application("litestream"), str(Path("app.db").resolve())
    replica = {"url": f"s3://{BUCKET}/app", "endpoint": ESKER.url}
    Path("litestream.yml").write_text(json.dumps({"dbs": [{"path": file, "replica": replica}]}))

    def restored() -> dict[str, bytes]:
        Path("restored.db").unlink(missing_ok=True)
        run([program, "restore", "-config", "litestream.yml", "-o", "restored.db", file], KEYS)
        with closing(sqlite3.connect("restored.db")) as copy:
            assert copy.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            return dict(copy.execute("SELECT * FROM files"))

    with closing(sqlite3.connect(file, isolation_level=None, timeout=60)) as database:
        database.executescript("PRAGMA journal_mode = WAL; CREATE TABLE files (name, content); INSERT INTO files VALUES ('gone', '')")
        with running("litestream", [program, "replicate", "-config", "litestream.yml"], KEYS, lambda: bool(keys())):
            database.executemany("INSERT INTO files VALUES (?, ?)", FILES.items())
            database.execute("DELETE FROM files WHERE name = 'gone'")
            eventually("the replica has the changes", lambda: restored() == FILES)
    assert has_parts()


def docker_registry() -> None:
    def blob(kind: str, content: bytes) -> dict[str, object]:
        digest = hashlib.sha256(content).hexdigest()
        write_tree(Path("image"), {digest: content})
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    def skopeo(line: str) -> None:
        run(["skopeo", *line.split()], {})

    layer = blob("layer.v1.tar", LARGE)
    config = {"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]}}
    manifest = {"schemaVersion": 2, "config": blob("config.v1+json", json.dumps(config).encode()), "layers": [layer]}
    write_tree(Path("image"), {"manifest.json": json.dumps(manifest).encode(), "version": b"Directory Transport Version: 1.1\n"})
    s3 = {"regionendpoint": ESKER.url, "region": "us-east-1", "bucket": BUCKET, "accesskey": ESKER.access_key, "secretkey": ESKER.secret_key}
    with own_port() as port:
        address = f"127.0.0.1:{port}"
        settings = {"version": "0.1", "http": {"addr": address}, "storage": {"s3": s3, "delete": {"enabled": True}}}
        Path("registry.yml").write_text(json.dumps(settings))
        with serving("registry", ["docker-registry", "serve", "registry.yml"], {}, Store(f"http://{address}"), "/v2/"):
            image = f"docker://{address}/team/app:1"
            skopeo(f"copy --preserve-digests --dest-tls-verify=false dir:image {image}")
            # Layers come straight from the store, by presigned URLs.
            skopeo(f"copy --src-tls-verify=false {image} dir:pulled")
            assert has_parts() and read_tree(Path("pulled")) == read_tree(Path("image"))
            skopeo(f"delete --tls-verify=false {image}")
    assert sum("/blobs/" in key for key in keys()) == 3, keys()
    run(["docker-registry", "garbage-collect", "registry.yml"], {})
    assert not any("/blobs/" in key for key in keys()), keys()


# An application gets only the settings that its function gives it.
for variable in [*KEYS, "AWS_ENDPOINT_URL", "AWS_DEFAULT_REGION"]:
    del os.environ[variable]
ESKER.create(BUCKET)
globals()[sys.argv[1]]()
print("ok")
