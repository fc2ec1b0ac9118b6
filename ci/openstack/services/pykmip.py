"""Runs PyKMIP's server on loopback, or stores an object in it.

    pykmip.py DIRECTORY PORT serve
    pykmip.py DIRECTORY PORT add-key ALGORITHM HEX
    pykmip.py DIRECTORY PORT add-secret-data

DIRECTORY holds ca.crt, and the .crt and .key files of "server" and "client". The add commands
print the object's unique identifier.
"""
import os
import sys

from kmip.core import enums
from kmip.pie import client, objects
from kmip.services.server import KmipServer

directory, port, action, *args = sys.argv[1:]


def path(name):
    return os.path.join(directory, name)


if action == 'serve':
    os.mkdir(path('policies'))
    server = KmipServer(
        hostname='127.0.0.1', port=int(port), certificate_path=path('server.crt'), key_path=path('server.key'),
        ca_path=path('ca.crt'), auth_suite='TLS1.2', config_path=None, log_path=path('server.log'),
        policy_path=path('policies'), enable_tls_client_auth=True, database_path=path('kmip.db'))
    with server:
        server.serve()
    sys.exit()

if action == 'add-key':
    material = bytes.fromhex(args[1])
    item = objects.SymmetricKey(enums.CryptographicAlgorithm(int(args[0])), 8 * len(material), material)
else:
    item = objects.SecretData(b'data', enums.SecretDataType.PASSWORD)
with client.ProxyKmipClient('127.0.0.1', int(port), path('client.crt'), path('client.key'), path('ca.crt'),
                            config_file=os.devnull) as connection:
    print(connection.register(item))
