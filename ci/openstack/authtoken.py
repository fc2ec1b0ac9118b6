"""Passes one request through keystonemiddleware and prints the identity headers that it sets.

    authtoken.py OPTIONS_JSON SWIFT_CACHE_SERVERS TOKEN SERVICE_TOKEN
"""
import json
import sys

import webob
from keystonemiddleware import auth_token
from swift.common.memcached import MemcacheRing

options, servers, token, service_token = sys.argv[1:]


def app(environ, start_response):
    headers = webob.Request(environ).headers
    print(json.dumps({name: value for name, value in headers.items() if value and name != 'Host'}))
    start_response('204 No Content', [])
    return []


request = webob.Request.blank('/v1/a', {'swift.cache': MemcacheRing(servers.split(','))},
                              headers={'X-Auth-Token': token, 'X-Service-Token': service_token})
request.get_response(auth_token.filter_factory({}, **json.loads(options))(app))
