"""s3_client.py URL ACCESS_KEY SECRET FILE uploads FILE as bucket/by-s3, and prints bucket/by-swift."""
import sys

import boto3

url, access_key, secret, name = sys.argv[1:]
s3 = boto3.client('s3', endpoint_url=url, region_name='us-east-1', aws_access_key_id=access_key, aws_secret_access_key=secret)
s3.upload_file(name, 'bucket', 'by-s3')
sys.stdout.buffer.write(s3.get_object(Bucket='bucket', Key='by-swift')['Body'].read())
