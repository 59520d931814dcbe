"""An S3 client for the test of the sidecar guide: s3client.py URL ACCESS_KEY SECRET.

Each line of its input names a function below. It prints ok, or the status of a refusal, or what else went wrong.
"""
import os
import sys

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

url, access_key, secret = sys.argv[1:]
s3 = boto3.client(
    "s3", endpoint_url=url, aws_access_key_id=access_key, aws_secret_access_key=secret, region_name="us-east-1",
    config=Config(retries={"total_max_attempts": 1}),  # a retry would hide a failure
)
bucket = {"Bucket": "files"}


def create():
    s3.create_bucket(**bucket)


def upload():
    s3.put_object(**bucket, Key="small", Body=b"small")


def use():
    key, body, metadata = "a b/ü+%2F;v=1&(x).txt", os.urandom(200_000), {"owner": "ann"}
    s3.put_object(**bucket, Key=key, Body=body, Metadata=metadata, ContentType="text/x-odd")
    got = s3.get_object(**bucket, Key=key)
    assert got["Body"].read() == body, "the body has changed"
    assert (got["Metadata"], got["ContentType"]) == (metadata, "text/x-odd"), got
    assert [o["Key"] for o in s3.list_objects_v2(**bucket, Prefix="a b/")["Contents"]] == [key], "the name has changed"

    large, body = {**bucket, "Key": "large"}, os.urandom(1_000_000)
    parts = {**large, "UploadId": s3.create_multipart_upload(**large)["UploadId"]}
    tag = s3.upload_part(**parts, PartNumber=1, Body=body)["ETag"]
    s3.complete_multipart_upload(**parts, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": tag}]})
    assert s3.get_object(**large, Range="bytes=1000-")["Body"].read() == body[1000:], "the range has changed"


for line in sys.stdin:
    try:
        {"create": create, "upload": upload, "use": use}[line.strip()]()
        print("ok", flush=True)
    except ClientError as e:
        print(e.response["ResponseMetadata"]["HTTPStatusCode"], flush=True)
    except Exception as e:
        print(repr(e), flush=True)
