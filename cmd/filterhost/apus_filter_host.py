#!/usr/bin/python3
"""Run third-party WSGI filters in front of an apus proxy.

    apus-filter-host CONF [-v]

CONF is a paste.deploy file whose pipeline ends in this program's app:

    [app:apus]
    paste.app_factory = apus_filter_host:app_factory
    backend_port = 8081

The app forwards each request to an apus proxy that has require_proxy_protocol
set. The WSGI server is Python Swift's, with its options and signals.
"""
import io
import ipaddress
import re
import sys
import types
from urllib.parse import quote, unquote

import eventlet
from eventlet.green import socket
from swift.common import constraints, storage_policy, swob, utils, wsgi
from swift.common.middleware import gatekeeper
from swift.proxy import server as proxy

APP_SECTION = 'apus'
CHUNK_SIZE = 64 << 10
MAX_LINE = 1 << 20  # of the proxy's response head; far above max_header_size

# Callbacks that only code in this process could call.
CALLBACKS = ('swift.authorize', 'swift.callback.update_footers')
# Response headers that describe the connection to the proxy.
HOP_BY_HOP = ('connection', 'keep-alive', 'transfer-encoding')

is_private = gatekeeper.make_exclusion_test(gatekeeper.inbound_exclusions)


class UnsupportedFilter(Exception):
    """A filter asked for something that cannot be passed on to the proxy."""


class ProxyError(IOError):
    """The proxy's response is truncated or invalid."""


class Outermost:
    """Precedes the operator's filters, like catch_errors and gatekeeper.

    Unlike those, it leaves X-Timestamp and transaction IDs to the proxy.
    """

    def __init__(self, app, conf, logger):
        self.app = gatekeeper.GatekeeperMiddleware(
            app, dict(conf, shunt_inbound_x_timestamp='false',
                      allow_reserved_names_header='false'))
        self.logger = logger

    def __call__(self, env, start_response):
        # The proxy accepts absolute URLs, whose paths filters would misread.
        if not env['PATH_INFO'].startswith('/'):
            return swob.HTTPBadRequest()(env, start_response)
        env['eventlet.minimum_write_chunk_size'] = 0  # for heartbeats
        try:
            return utils.reiterate(self.app(env, start_response))
        except (Exception, eventlet.Timeout):
            self.logger.exception('A filter failed')
            start_response('500 Internal Server Error',
                           [('Content-Type', 'text/plain')], sys.exc_info())
            return [b'An error occurred']


class App(proxy.Application):
    """Forwards requests to the proxy.

    get_account_info and get_container_info need sysmeta and no authorization,
    which the proxy grants to no client. The base class answers their HEAD
    requests from the storage servers.
    """

    def __init__(self, conf):
        port = conf.get('backend_port', '')
        if not port.isdigit() or not 0 < int(port) < 1 << 16:
            raise ValueError('[app:%s] backend_port = %r: must be the '
                             'bind_port of the apus proxy' % (APP_SECTION, port))
        super().__init__(conf)
        self.host_conf = conf
        self.backend = (conf.get('backend_host', '127.0.0.1'), int(port))
        self.backend_timeout = float(conf.get('backend_timeout', 3600))

    def modify_wsgi_pipeline(self, pipe):
        def outermost(app):
            return Outermost(app, self.host_conf, self.logger)
        pipe.insert_filter(types.SimpleNamespace(create=lambda: outermost))

    def __call__(self, env, start_response):
        if is_info_request(env):
            # Only the proxy fills the cache, from a majority of the replicas.
            env.setdefault('swift.infocache', {})
            return super().__call__(
                dict(env, **{'swift.cache': None}), start_response)
        check_supported(env)
        try:
            exchange = Exchange(env, self.backend, self.conn_timeout,
                                self.backend_timeout)
        except swob.HTTPException as response:
            return response(env, start_response)
        except OSError as err:
            self.logger.error('No response from the apus proxy at %s:%d: %s',
                              *self.backend, err)
            return swob.HTTPServiceUnavailable()(env, start_response)
        try:
            start_response(exchange.status, exchange.headers)
        except BaseException:
            exchange.close()
            raise
        return exchange


def is_info_request(env):
    return (env.get('REMOTE_USER') == '.wsgi.pre_authed' and
            env['REQUEST_METHOD'] == 'HEAD' and
            env['PATH_INFO'].rstrip('/').count('/') in (2, 3))


def check_supported(env):
    """Fail a request that would mean something else to the proxy."""
    if env.get('swift.authorize_override'):
        raise UnsupportedFilter(
            'a filter made a pre-authorized request, which the apus proxy '
            'does not accept; keep this pipeline on Python Swift')
    private = [key for key in env if key.startswith('HTTP_') and
               is_private(key[5:].replace('_', '-'))]
    for key in (*CALLBACKS, *private):
        if env.get(key) is not None:
            raise UnsupportedFilter(
                'a filter set %s, which cannot reach the apus proxy; keep '
                'this pipeline on Python Swift' % key)


def proxy_line(env):
    """Return the PROXY protocol line, which carries the client's address."""
    try:
        client = ipaddress.ip_address(env['REMOTE_ADDR'].split('%')[0])
    except (KeyError, ValueError):
        # A sub-request. It must not pass for a client on the loopback address.
        client = ipaddress.ip_address(0)
    client = getattr(client, 'ipv4_mapped', None) or client
    # The proxy takes port 443 to mean that the client used TLS.
    return 'PROXY TCP%d %s %s %s %d' % (
        client.version, client, type(client)(0), env.get('REMOTE_PORT') or 0,
        443 if env.get('wsgi.url_scheme') == 'https' else 80)


def request_target(env):
    """Return the path and query, encoded as the client did if unchanged."""
    path = env.get('SCRIPT_NAME', '') + env['PATH_INFO']
    target = env.get('RAW_PATH_INFO', '')
    if unquote(target, encoding='latin-1') != path:
        target = quote(path, encoding='latin-1')
    if env.get('QUERY_STRING'):
        target += '?' + env['QUERY_STRING']
    return re.sub('[\0- ]', lambda m: '%%%02X' % ord(m.group()), target)


def request_headers(env):
    """Yield the headers other than Content-Length and Transfer-Encoding.

    The environment does not keep case, underscores or repeated headers, and
    S3 signatures depend on them. So unchanged headers are sent as received.
    """
    received = {}
    for name, value in env.get('headers_raw', ()):
        key = name.encode('latin-1').upper().decode('latin-1')
        received.setdefault(key.replace('-', '_'), []).append((name, value))
    if 'HTTP_HOST' not in env:
        yield 'Host', '%(SERVER_NAME)s:%(SERVER_PORT)s' % env
    if env.get('CONTENT_TYPE'):
        yield 'Content-Type', env['CONTENT_TYPE']
    for key, value in env.items():
        # authtoken's catalog can exceed max_header_size.
        if not key.startswith('HTTP_') or value is None or key[5:] in (
                'CONTENT_LENGTH', 'CONTENT_TYPE', 'TRANSFER_ENCODING',
                'X_SERVICE_CATALOG'):
            continue
        lines = received.get(key[5:])
        if lines and ','.join(text for _, text in lines) == value:
            yield from lines
        else:
            yield key[5:].replace('_', '-'), value


def encode_line(line):
    line = re.sub('\r?\n[ \t]+', ' ', line)  # obsolete line folding
    if re.search('[\0\r\n]', line):
        raise swob.HTTPBadRequest(body=b'Invalid character in a header')
    try:
        return line.encode('latin-1') + b'\r\n'
    except UnicodeError:  # a filter stored text instead of a WSGI string
        return line.encode('utf-8', 'surrogateescape') + b'\r\n'


class Reader(io.RawIOBase):
    """Reads from a socket. Its timeout does not apply while busy() is true."""

    def __init__(self, sock):
        self.sock = sock
        self.busy = lambda: False

    def readable(self):
        return True

    def readinto(self, buffer):
        while True:
            was_busy = self.busy()
            try:
                return self.sock.recv_into(buffer)
            except socket.timeout:
                if not was_busy:
                    raise


class Upload:
    """Copies the request body to the proxy.

    It has its own green thread because the proxy may respond before it has
    read the body, and for a bulk upload responds while it reads.
    """

    def __init__(self, env):
        coding = env.get('HTTP_TRANSFER_ENCODING') or ''
        if coding.lower() not in ('', 'chunked'):
            raise swob.HTTPNotImplemented(body=b'Unsupported Transfer-Encoding')
        self.input = env.get('wsgi.input')
        self.client = env.get('eventlet.input')  # None in a sub-request
        self.chunked = bool(coding)
        self.length = int(env.get('CONTENT_LENGTH') or 0)
        self.headers = []
        if self.chunked:
            self.headers.append(('Transfer-Encoding', coding))
        elif env.get('CONTENT_LENGTH'):
            self.headers.append(('Content-Length', self.length))
        self.thread = None
        self.error = None  # the response to a body that could not be read

    def send_continue(self):
        # eventlet sends 100 Continue on the first read, even of no bytes.
        if self.client is not None:
            self.client.read(0)

    def start(self, sock):
        if self.thread is None and (self.chunked or self.length):
            self.thread = eventlet.spawn(self.run, sock)

    def running(self):
        return self.thread is not None and not self.thread.dead

    def wait(self):
        # Killing the thread could lose bytes that it has read, and the server
        # would then misjudge where the client's next request begins.
        if self.thread is not None:
            self.thread.wait()

    def run(self, sock):
        try:
            for data in self.chunks() if self.chunked else self.pieces():
                try:
                    sock.sendall(data)
                except OSError:
                    return  # the proxy has responded or failed
        except swob.HTTPException as response:
            self.error = response
        except socket.timeout:
            self.error = swob.HTTPRequestTimeout()
        except (OSError, ValueError):
            self.error = swob.HTTPClientDisconnect()
        except (Exception, eventlet.Timeout) as err:
            self.error = err
        if self.error is not None:
            shut_down(sock)  # the proxy discards the incomplete body

    def chunks(self):
        for data in iter(lambda: self.input.read(CHUNK_SIZE), b''):
            yield b'%x\r\n%s\r\n' % (len(data), data)
        yield b'0\r\n\r\n'

    def pieces(self):
        left = self.length
        while left:
            data = self.input.read(CHUNK_SIZE)
            left -= len(data)
            # Read to the end before sending the last piece, because a filter
            # that checks the body may object only then.
            if not data or left < 0 or left == 0 and self.input.read(1):
                raise ValueError('the body does not match Content-Length')
            yield data


def shut_down(sock):
    try:
        sock.shutdown(socket.SHUT_RDWR)
    except OSError:
        pass  # already disconnected


class Exchange:
    """A request on its own connection to the proxy, and the response body."""

    sock = None

    def __init__(self, env, address, connect_timeout, timeout):
        self.upload = Upload(env)
        lines = [proxy_line(env),
                 '%s %s HTTP/1.1' % (env['REQUEST_METHOD'], request_target(env))]
        lines += ['%s: %s' % header
                  for header in (*request_headers(env), *self.upload.headers)]
        head = b''.join(map(encode_line, lines)) + b'\r\n'
        self.sock = socket.create_connection(address, connect_timeout)
        try:
            self.sock.settimeout(timeout)
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            reader = Reader(self.sock)
            reader.busy = self.upload.running
            self.file = io.BufferedReader(reader, CHUNK_SIZE)
            self.sock.sendall(head)
            if (env.get('HTTP_EXPECT') or '').lower() != '100-continue':
                self.upload.start(self.sock)
            self.read_head()
            while self.status.startswith('100'):
                self.upload.send_continue()
                self.upload.start(self.sock)
                self.read_head()
            self.frame_body(env['REQUEST_METHOD'])
        except BaseException:
            error = self.upload.error
            self.close()
            if error is not None:
                raise error from None
            raise

    def read_line(self):
        line = self.file.readline(MAX_LINE)
        if not line.endswith(b'\r\n'):
            raise ProxyError('the response ends early')
        return line[:-2].decode('latin-1')

    def read_head(self):
        # http.client would drop the headers after a non-ASCII name.
        match = re.fullmatch(r'HTTP/1\.[01] (\d{3} .*)', self.read_line())
        if not match:
            raise ProxyError('the response is not HTTP')
        self.status, self.headers = match.group(1), []
        for line in iter(self.read_line, ''):
            name, _, value = line.partition(':')
            self.headers.append((name, value.strip(' \t')))

    def frame_body(self, method):
        """Determine how the body ends, and remove hop-by-hop headers."""
        fields = {name.lower(): value for name, value in self.headers}
        self.headers = [(name, value) for name, value in self.headers
                        if name.lower() not in HOP_BY_HOP]
        self.chunked, self.left, self.after_chunk = False, 0, False
        if method == 'HEAD' or self.status[:3] in ('204', '304'):
            if 'content-length' not in fields:
                # Otherwise eventlet sends an empty chunk as the body.
                self.headers.append(('Content-Length', '0'))
        elif 'transfer-encoding' in fields:
            self.chunked = True
        elif 'content-length' in fields:
            self.left = int(fields['content-length'])
        else:
            raise ProxyError('the response has no length')

    def __iter__(self):
        return self

    def __next__(self):
        if self.chunked and not self.left:
            if self.after_chunk:
                self.read_line()
            self.left = int(self.read_line().partition(';')[0], 16)
            self.chunked = self.after_chunk = self.left > 0
        if not self.left:
            shut_down(self.sock)
            raise StopIteration
        data = self.file.read1(min(self.left, CHUNK_SIZE))
        if not data:
            raise ProxyError('the response ends early')
        self.left -= len(data)
        return data

    def close(self):
        shut_down(self.sock)
        try:
            self.upload.wait()
        finally:
            self.sock.close()

    def __del__(self):
        # Many filters do not close the responses that they receive.
        if self.sock is not None:
            shut_down(self.sock)


def app_factory(global_conf, **local_conf):
    return App(dict({'account_autocreate': 'true'}, **dict(global_conf, **local_conf)))


def main():
    sys.modules['apus_filter_host'] = sys.modules[__name__]
    conf_path, options = utils.parse_options()
    try:
        conf = wsgi.appconfig(conf_path, name=APP_SECTION)
    except Exception as err:
        return '%s: cannot load [app:%s]: %s' % (conf_path, APP_SECTION, err)
    # Swift itself reads swift.conf only from /etc/swift.
    if utils.set_swift_dir(conf.get('swift_dir')):
        storage_policy.reload_storage_policies()
        constraints.reload_constraints()
    return wsgi.run_wsgi(conf_path, APP_SECTION, **options)


if __name__ == '__main__':
    sys.exit(main())
