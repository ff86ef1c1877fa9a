"""The checksums that newer SDKs offer, compared with those of other implementations."""

import base64
import hashlib

import xxhash

from common import client, fails, versioned_bucket

HASHES = {"SHA512": hashlib.sha512, "MD5": hashlib.md5, "XXHASH64": xxhash.xxh64, "XXHASH3": xxhash.xxh3_64, "XXHASH128": xxhash.xxh3_128}
BODY = bytes(range(251)) * 1200
s3, bucket = client(), versioned_bucket().name


def checksum(algorithm: str, data: bytes) -> str:
    return base64.b64encode(HASHES[algorithm](data).digest()).decode()


for algorithm in HASHES:
    at, member = {"Bucket": bucket, "Key": algorithm}, f"Checksum{algorithm}"
    stated = {member: checksum(algorithm, BODY)}
    fails("BadDigest", s3.put_object, **at, **stated, Body=BODY[1:])
    fails("404", s3.head_object, **at)
    s3.put_object(**at, **stated, Body=BODY)
    assert s3.head_object(**at, ChecksumMode="ENABLED")[member] == stated[member]

    s3.put_object(Bucket=bucket, Key="source", Body=b"small")
    copied = s3.copy_object(**at, CopySource=f"{bucket}/source", ChecksumAlgorithm=algorithm)
    assert copied["CopyObjectResult"][member] == checksum(algorithm, b"small")

    fails("InvalidRequest", s3.create_multipart_upload, **at, ChecksumAlgorithm=algorithm, ChecksumType="FULL_OBJECT")
    at["UploadId"] = s3.create_multipart_upload(**at, ChecksumAlgorithm=algorithm)["UploadId"]
    etag = s3.upload_part(**at, **stated, PartNumber=1, Body=BODY)["ETag"]
    whole = s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag, **stated}]})
    assert whole[member] == checksum(algorithm, HASHES[algorithm](BODY).digest()) + "-1"
print("ok")
