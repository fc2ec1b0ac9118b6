"""Creates a Barbican in an empty directory and serves it on a loopback port.

    serve_barbican.py DIRECTORY PORT KEYSTONE_URL USER PASSWORD PROJECT

The user validates tokens, and is in the default domain.
"""
import base64
import os
import socketserver
import sys
from wsgiref import simple_server

directory, port, keystone_url, user, password, project = sys.argv[1:]
del sys.argv[1:]

os.environ['HOME'] = directory  # Barbican reads its configuration when it is imported
with open(os.path.join(directory, 'barbican.conf'), 'w') as f:
    f.write(f'''[DEFAULT]
use_stderr = true
host_href = http://127.0.0.1:{port}
sql_connection = sqlite:///{directory}/barbican.db
db_auto_create = true
[simple_crypto_plugin]
kek = {base64.urlsafe_b64encode(os.urandom(32)).decode()}
''')

from barbican.api import app  # noqa: E402
from barbican.api.middleware import context  # noqa: E402
from keystonemiddleware import auth_token  # noqa: E402
from paste import urlmap  # noqa: E402

routes = urlmap.URLMap()
routes['/v1'] = auth_token.AuthProtocol(context.ContextMiddleware(app.create_main_app({})), {
    'www_authenticate_uri': keystone_url, 'auth_url': keystone_url, 'auth_type': 'password', 'username': user,
    'password': password, 'project_name': project, 'user_domain_id': 'default', 'project_domain_id': 'default'})
routes['/'] = app.create_version_app({})


class Server(simple_server.WSGIServer):
    def server_bind(self):  # the inherited method looks up the host name
        socketserver.TCPServer.server_bind(self)
        self.server_name, self.server_port = self.server_address
        self.setup_environ()


simple_server.make_server('127.0.0.1', int(port), routes, Server).serve_forever()
