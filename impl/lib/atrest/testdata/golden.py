#!/usr/bin/python3
"""Prints golden.json: what Python Swift's filters store for a few objects.

    /usr/bin/python3 golden.py > golden.json
"""
import base64
import json
import sys

from swift.common.middleware.crypto import crypto_utils, encrypter, keymaster
from swift.common.swob import Request, Response, str_to_wsgi

SECRETS = {'': bytes(range(32)), 'zwölf': bytes(range(100, 164))}
BODY = 'The quick brown fox jumps over the lazy dog, twice or more.'
OBJECTS = [
    ('1', '', 'a/c/o'),
    ('1', '', 'a/c//leading slash'),
    ('1', 'zwölf', 'ä/ç//é'),
    ('1', '', 'ä/ç/é'),
    ('2', '', 'a/c/o'),
    ('2', '', 'a/c//leading slash'),
    ('2', 'zwölf', 'ä/ç/雪 ☃/😀'),
    ('2', '', 'a/c/Ã©'),
    ('2', '', 'a/\0versions\0c/\0o\0"\\\n\t\x7f+%41;~'),
    ('3', 'zwölf', 'ä/ç/雪 ☃/😀'),
    ('3', '', 'a/Ã©/Ã©'),
]


def store(version, secret_id, path):
    stored = {}

    def app(env, start_response):
        req = Request(env)
        stored['ciphertext'] = base64.b64encode(req.body).decode()
        footers = {}
        env['swift.callback.update_footers'](footers)
        stored['header'] = {k: v for k, v in {**req.headers, **footers}.items()
                            if k.startswith(('X-Object', 'Etag'))}
        return Response(status=201)(env, start_response)

    conf = {'encryption_root_secret' + (i and '_' + i): base64.b64encode(s) for i, s in SECRETS.items()}
    conf.update(active_root_secret_id=secret_id, meta_version_to_write=version)
    req = Request.blank('/', method='PUT', body=BODY, headers={'X-Object-Meta-Color': str_to_wsgi('grün')})
    req.environ['PATH_INFO'] = str_to_wsgi('/v1/' + path)
    assert req.get_response(keymaster.KeyMaster(encrypter.Encrypter(app, {}), conf)).status_int == 201
    return dict(stored, version=version, secret=secret_id, path='/' + path)


objects = [store(*o) for o in OBJECTS]
# The counter overflows its low half, and then all 128 bits.
crypto_utils.Crypto.create_iv = lambda self: b'\xff' * 15 + b'\xfe'
objects.append(store('2', '', 'a/c/overflow'))
json.dump({'secrets': {i: base64.b64encode(s).decode() for i, s in SECRETS.items()}, 'body': BODY, 'objects': objects},
          sys.stdout, indent=1, sort_keys=True)
print()
