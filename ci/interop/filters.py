"""Sample third-party filters for the tests of apus-filter-host.

The request header X-Sample selects what the filter does.
"""
from swift.common import swob, wsgi
from swift.proxy.controllers.base import get_container_info


def filter_factory(global_conf, **conf):
    return lambda app: Sample(app, conf['stamp'])


class RejectingInput:
    """Objects to a body once it has seen all of it."""

    def __init__(self, source):
        self.source = source

    def read(self, size):
        data = self.source.read(size)
        if not data:
            raise swob.HTTPUnprocessableEntity()
        return data


class Sample:
    def __init__(self, app, stamp):
        self.app, self.stamp = app, stamp

    def __call__(self, env, start_response):
        def stamped(status, headers, exc_info=None):
            return start_response(status, headers + [('X-Stamp', self.stamp)], exc_info)
        action = getattr(self, env.get('HTTP_X_SAMPLE', ''), None)
        return (action and action(swob.Request(env)) or self.app)(env, stamped)

    def rewrite(self, req):
        req.path_info = req.path_info.replace('/alias/', '/bucket/')
        req.headers['X-Object-Meta-Added'] = 'by filter'
        del req.headers['X-Object-Meta-Dropped']

    def subrequest(self, req):
        headers = {'X-Auth-Token': req.headers['X-Auth-Token']}
        wsgi.make_subrequest(req.environ, 'PUT', req.path, b'by filter', headers).get_response(self.app)
        return req.get_response(self.app)

    def info(self, req):
        info = get_container_info(req.environ, self.app)
        return swob.Response(body='%s %s %s' % (
            info['status'], info['meta'].get('color'), info['sysmeta'].get('versions-location')))

    def careless(self, req):
        def never_closes(env, start_response):
            for data in self.app(env, start_response):
                yield data
        return never_closes

    def reject(self, req):
        req.environ['wsgi.input'] = RejectingInput(req.environ['wsgi.input'])

    def authorize(self, req):
        req.environ['swift.authorize'] = lambda req: swob.HTTPForbidden()

    def preauthorized(self, req):
        return wsgi.make_pre_authed_request(req.environ, req.method, req.path).get_response(self.app)

    def sysmeta(self, req):
        req.headers['X-Object-Sysmeta-Note'] = 'x'

    def footers(self, req):
        req.environ['swift.callback.update_footers'] = lambda footers: None

    def split(self, req):
        req.headers['X-Note'] = 'one\r\nX-Object-Meta-Two: two'
