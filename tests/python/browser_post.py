"""A page of another origin uploads by a presigned POST, and reads the reply if the bucket's CORS rules allow it."""

import json
import sys

import boto3
from botocore.config import Config

from browser import Browser, other_origin
from common import CONFIG

s3 = boto3.client("s3", config=CONFIG.merge(Config(signature_version="s3v4")))
s3.create_bucket(Bucket="inbox")
status = {"success_action_status": "201"}
post = s3.generate_presigned_post("inbox", "from-web/${filename}", status, [status, ["content-length-range", 1, 10]])
PAGE = """<script>
async function upload(text) {
  const { url, fields } = %s, body = new FormData();
  for (const name in fields) body.append(name, fields[name]);
  body.append("file", new File([text], "hello.txt"));
  const reply = await fetch(url, { method: "POST", body });
  return [reply.status, reply.headers.get("etag"), await reply.text()];
}
</script>""" % json.dumps(post)
UPLOAD = "return upload(arguments[0]).catch((error) => error.name)"

with other_origin(PAGE) as allowed, other_origin(PAGE) as stranger, Browser(sys.argv[1]) as browser:
    rule = {"AllowedOrigins": [allowed], "AllowedMethods": ["POST"], "ExposeHeaders": ["ETag"]}
    s3.put_bucket_cors(Bucket="inbox", CORSConfiguration={"CORSRules": [rule]})
    browser.get(allowed)
    code, etag, text = browser.execute_script(UPLOAD, "hello")
    stored = s3.get_object(Bucket="inbox", Key="from-web/hello.txt")
    assert (code, etag, stored["Body"].read()) == (201, stored["ETag"], b"hello")
    assert "<Key>from-web/hello.txt</Key>" in text, text
    code, _, text = browser.execute_script(UPLOAD, "more than ten bytes")
    assert code == 400 and "EntityTooLarge" in text, text

    browser.get(stranger)
    assert browser.execute_script(UPLOAD, "hello") == "TypeError"
    browser.until(lambda: any("CORS" in error for error in browser.errors()))
print("ok")
