"""pytest plugin that deselects upstream's probe tests of features that apus does not have.

They still run if named explicitly. The plugin also sets, per test, the options for which
tests need conflicting values. Finally, it makes response headers case-insensitive: the
tests expect that, but older swiftclient versions (Debian 12 has 4.1) use lower case only.
"""
import glob
import re

import pytest
import swiftclient.client
from requests.structures import CaseInsensitiveDict

LEFT_OUT = {
    'test_mpu.py': 's3api',
    'test_signals.py': 'Python Swift\'s process model',
}

_lower = swiftclient.client.resp_header_dict
swiftclient.client.resp_header_dict = lambda resp: CaseInsensitiveDict(_lower(resp))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    if any('.py' in arg for arg in config.args):
        return
    out = [item for item in items if item.path.name in LEFT_OUT]
    if out:
        config.hook.pytest_deselected(items=out)
        items[:] = [item for item in items if item not in out]


def _set(pattern, option, value):
    for name in glob.glob('/etc/swift/' + pattern):
        with open(name, 'r+') as conf:
            text = re.sub('(?m)^%s = .*$' % option, '%s = %s' % (option, value), conf.read())
            conf.seek(0)
            conf.write(text)
            conf.truncate()


def pytest_runtest_setup(item):
    """Runs before the test starts the servers."""
    _set('proxy-server.conf', 'allow_open_expired', 'open_expired_enabled' in item.name)
    # One test empties a disk and expects every file to be restored, which would include the write-ahead logs.
    _set('*-server/?.conf', 'redo_log_mb', 0 if 'replication_servers' in item.path.name else 64)
