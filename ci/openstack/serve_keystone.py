"""Creates a Keystone in an empty directory and serves it on a free loopback port.

    serve_keystone.py DIRECTORY ADMIN_PASSWORD

Prints the URL of the v3 API when it is ready. When standard input ends, it removes the
directory and exits. One process does the work of keystone-manage and of the server, because
importing Keystone takes seconds.
"""
import base64
import os
import shutil
import socketserver
import sqlite3
import sys
import threading
from wsgiref import simple_server

directory, admin_password = sys.argv[1:]
del sys.argv[1:]


def exit_with_parent():
    sys.stdin.buffer.raw.read()
    shutil.rmtree(directory, ignore_errors=True)
    os._exit(0)


threading.Thread(target=exit_with_parent, daemon=True).start()


class Server(socketserver.ThreadingMixIn, simple_server.WSGIServer):
    daemon_threads = True
    request_queue_size = 128

    def server_bind(self):  # the inherited method looks up the host name
        socketserver.TCPServer.server_bind(self)
        self.server_name, self.server_port = self.server_address
        self.setup_environ()


server = Server(('127.0.0.1', 0), simple_server.WSGIRequestHandler)
url = 'http://127.0.0.1:%d/v3' % server.server_port

keys = os.path.join(directory, 'keys')
os.mkdir(keys, 0o700)
for name in '01':
    with open(os.path.join(keys, name), 'wb') as f:
        f.write(base64.urlsafe_b64encode(os.urandom(32)))

# In SQLite's default journal mode, Keystone's connections lock each other out.
database = os.path.join(directory, 'keystone.db')
sqlite3.connect(database).execute('PRAGMA journal_mode=wal').connection.close()

conf = os.path.join(directory, 'keystone.conf')
with open(conf, 'w') as f:
    f.write(f'''[DEFAULT]
use_stderr = true
[database]
connection = sqlite:///{database}
sqlite_synchronous = false
[cache]
enabled = true
backend = dogpile.cache.memory_pickle
[identity]
password_hash_rounds = 4
[fernet_tokens]
key_repository = {keys}
[fernet_receipts]
key_repository = {keys}
[credential]
key_repository = {keys}
''')

from keystone import server as keystone_server  # noqa: E402
from keystone.cmd import bootstrap  # noqa: E402
from keystone.common import profiler  # noqa: E402
from keystone.common.sql import upgrades  # noqa: E402
from keystone.conf import CONF  # noqa: E402
from keystone.server.flask import application, core  # noqa: E402

keystone_server.configure(config_files=[conf])
upgrades.offline_sync_database_to_version()
first = bootstrap.Bootstrapper()  # also loads the backends
first.admin_username = first.project_name = first.admin_role_name = 'admin'
first.admin_password = admin_password
first.region_id, first.service_name = 'RegionOne', 'keystone'
first.public_url = first.internal_url = first.admin_url = url
first.bootstrap()
profiler.setup('public')
app = core.setup_app_middleware(application.application_factory('public'))
one_at_a_time = threading.Lock()


def serve(environ, start_response):
    """Runs Keystone. A login can choose its token's lifetime with X-Token-Lifetime."""
    with one_at_a_time:
        CONF.set_override('expiration', int(environ.get('HTTP_X_TOKEN_LIFETIME', 3600)), 'token')
        return app(environ, start_response)


server.set_app(serve)
print(url, flush=True)
server.serve_forever()
