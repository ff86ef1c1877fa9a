"""Each kind of encryption through boto3's transfer manager: whole and in parts, up, across and down. Needs HTTPS."""

import io

from boto3.s3.transfer import TransferConfig
from common import client, versioned_bucket

PART = 5 << 20
CONFIG = TransferConfig(multipart_threshold=PART, multipart_chunksize=PART)
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
s3, bucket = client(), versioned_bucket().name

for write, read in [
    ({"ServerSideEncryption": "AES256"}, {}),
    ({"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "team"}, {}),
    (CUSTOMER, CUSTOMER),
]:
    for body in (b"small", bytes(range(251)) * (PART // 250)):
        s3.upload_fileobj(io.BytesIO(body), bucket, "up", write, Config=CONFIG)
        source = {f"CopySource{name}": value for name, value in read.items()}
        s3.copy({"Bucket": bucket, "Key": "up"}, bucket, "copy", write | source, Config=CONFIG)
        for key in ("up", "copy"):
            head = s3.head_object(Bucket=bucket, Key=key, **read)
            kind = next(iter(write))
            assert head[kind] == write[kind], head
            down = io.BytesIO()
            s3.download_fileobj(bucket, key, down, dict(read), Config=CONFIG)
            assert down.getvalue() == body, (write, key)
print("ok")
