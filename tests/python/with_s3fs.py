"""s3fs, with the older botocore that it needs. Import this before boto3 and `common`."""

import sys
from pathlib import Path

assert "botocore" not in sys.modules, "with_s3fs must be imported first"
sys.path.insert(0, str(Path(sys.prefix) / "s3fs"))

from s3fs import S3FileSystem

__all__ = ["S3FileSystem"]
