"""Uses S3 with boto3 and Keystone's EC2 credentials.

    s3token.py ENDPOINT JSON

JSON has "secrets" (whether the proxy can read secret keys), "s3_acl" (whether it has that option
and allows CORS), and "users": an owner, a user of another project, and a user with the owner's
names in another domain. Each has "key", "secret", "project" and "id". "fresh" holds further keys
of the owner, which the proxy has not seen.
"""
import json
import sys

import boto3
import botocore.config
import botocore.exceptions
import requests

endpoint, setup = sys.argv[1], json.loads(sys.argv[2])
owner, visitor, namesake = setup['users']
http = requests.Session()
http.trust_env = False


def client(user, version='s3v4'):
    key = user['key'] if user['project'] == owner['project'] else user['key'] + ':' + owner['project']
    config = botocore.config.Config(signature_version=version, retries={'max_attempts': 0}, proxies={}, s3={'addressing_style': 'path'})
    return boto3.client('s3', endpoint_url=endpoint, region_name='us-east-1', config=config,
                        aws_access_key_id=key, aws_secret_access_key=user['secret'])


def fresh(version):
    return client(setup['fresh'].pop(), version)


def refused(code, call, **arguments):
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as e:
        assert e.response['Error']['Code'] == code, e.response
    else:
        raise AssertionError('%s was allowed' % call.__name__)


s3, where = client(owner), {'Bucket': 'bucket', 'Key': 'o'}
s3.create_bucket(Bucket='bucket')
s3.put_object(Body=b'data', **where)
assert s3.list_buckets()['Owner']['ID'] == 's3-acme:s3-alice'
refused('SignatureDoesNotMatch', client(dict(owner, secret='wrong')).get_object, **where)
refused('SignatureDoesNotMatch', client(dict(owner, key='unknown')).list_buckets)

for version in 's3', 's3v4':
    assert fresh(version).list_objects(Bucket='bucket')['Contents'][0]['Key'] == 'o'
    url = fresh(version).generate_presigned_url('get_object', where)
    assert http.get(url).content == b'data', version
    assert http.get(url.replace('/o?', '/other?')).status_code == 403
    form = fresh(version).generate_presigned_post('bucket', 'z-' + version)
    status = http.post(form['url'], data=form['fields'], files={'file': b'posted'}).status_code
    assert status == (204 if setup['secrets'] or version == 's3' else 501), (version, status)
form = client(dict(setup['fresh'].pop(), secret='wrong')).generate_presigned_post('bucket', 'forged')
assert http.post(form['url'], data=form['fields'], files={'file': b'posted'}).status_code == (403 if setup['secrets'] else 501)

upload = {'Bucket': 'bucket', 'Key': 'parts'}
upload['UploadId'] = s3.create_multipart_upload(**upload)['UploadId']
etag = s3.upload_part(Body=b'part', PartNumber=1, **upload)['ETag']
s3.complete_multipart_upload(MultipartUpload={'Parts': [{'ETag': etag, 'PartNumber': 1}]}, **upload)
assert s3.get_object(Bucket='bucket', Key='parts')['Body'].read() == b'part'

for other in visitor, namesake:
    refused('AccessDenied', client(other).get_object, **where)
    refused('AccessDenied', client(other).list_buckets)
s3.put_bucket_policy(Bucket='bucket', Policy=json.dumps({'Statement': [{
    'Effect': 'Allow', 'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::bucket/*',
    'Principal': {'AWS': ['arn:aws:iam::%(project)s:user/%(id)s' % visitor, 's3-acme:s3-alice']}}]}))
assert client(visitor).get_object(**where)['Body'].read() == b'data'
refused('AccessDenied', client(visitor).list_objects, Bucket='bucket')
refused('AccessDenied', client(namesake).get_object, **where)

if setup['s3_acl']:
    s3.put_bucket_acl(Bucket='bucket', GrantRead='id="s3-shop:s3-bob"')
    client(visitor).list_objects(Bucket='bucket')
    refused('AccessDenied', client(namesake).list_objects, Bucket='bucket')
    s3.put_bucket_acl(Bucket='bucket', GrantRead='id="%(project)s:%(id)s"' % namesake)
    client(namesake).list_objects(Bucket='bucket')
    refused('AccessDenied', client(visitor).list_objects, Bucket='bucket')

    s3.put_bucket_cors(Bucket='bucket', CORSConfiguration={'CORSRules': [{'AllowedOrigins': ['*'], 'AllowedMethods': ['GET'], 'MaxAgeSeconds': 123}]})
    preflight = http.options(fresh('s3v4').generate_presigned_url('get_object', where),
                             headers={'Origin': 'http://example.com', 'Access-Control-Request-Method': 'GET'})
    assert preflight.headers['Access-Control-Max-Age'] == '123', preflight.headers
