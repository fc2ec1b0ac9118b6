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

# These tests assert that Swift omits existing objects from a listing of a sharded container, or
# deletes a container whose shards have objects. apus does that only with strict_sharding and
# cleave_from_majority off.
WEAK_SHARDING = {
    'test_listing_under_populated_replica',
    'test_manage_shard_ranges_repair_root_gap',
    'test_misplaced_object_movement',
    'test_misplaced_object_movement_from_deleted_shard',
    'test_object_update_redirection',
    'test_sharded_delete',
    'test_sharding_listing',
    'test_sharding_listing_versions_container_sharded',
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
    _set('proxy-server.conf', 'strict_sharding', item.name not in WEAK_SHARDING)
    _set('container-server/?.conf', 'cleave_from_majority', item.name not in WEAK_SHARDING)
    # A listing asks all primaries of each shard, so a stopped server would still be error-limited after its restart.
    _set('proxy-server.conf', 'error_suppression_interval', 0 if item.path.name == 'test_sharder.py' else 60)
