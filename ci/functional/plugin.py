"""pytest plugin that reports each test's outcome and enforces a timeout.

When a test finishes, writes a line to the descriptor APUS_RESULTS_FD: outcome
(passed, failed or skipped), ID and reason, separated by tabs. The outcome is the
worst among the test's setup, sub-tests and teardown.
A file that cannot be imported counts as one failed test.
APUS_TEST_LIMIT is the timeout in seconds.
"""
import os
import signal
import sys

import pytest

# Last in the path, so that an installed package takes precedence.
sys.path.append(os.path.join(os.path.dirname(__file__), 'fallback'))

_RESULTS = os.fdopen(int(os.environ['APUS_RESULTS_FD']), 'w', buffering=1)
_LIMIT = float(os.environ['APUS_TEST_LIMIT'])
_SEVERITY = ['passed', 'skipped', 'failed']
_outcomes = {}


class TimedOut(Exception):
    pass


def _stop(_signal, _frame):
    raise TimedOut('timed out after %g s' % _LIMIT)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item, nextitem):
    signal.signal(signal.SIGALRM, _stop)
    signal.setitimer(signal.ITIMER_REAL, _LIMIT)
    yield
    signal.setitimer(signal.ITIMER_REAL, 0)


def pytest_collection_finish():
    """Repairs Signature Version 2 in the botocore of Debian 12.

    For ?acl it signs /bucket?acl?acl, where later versions sign /bucket/?acl.
    """
    # Importing botocore before the tests have patched the sockets would break it.
    auth = sys.modules.get('botocore.auth')
    if auth is None:
        return
    original = auth.HmacV1Auth.canonical_resource

    def canonical_resource(self, split, auth_path=None):
        if auth_path and '?' in auth_path:
            auth_path = auth_path.partition('?')[0]
            if auth_path.count('/') == 1:  # the name of a bucket is signed with a slash
                auth_path += '/'
        return original(self, split, auth_path)

    auth.HmacV1Auth.canonical_resource = canonical_resource


def _reason(report):
    crash = getattr(report.longrepr, 'reprcrash', None)
    if crash is not None:
        text = crash.message
    elif isinstance(report.longrepr, tuple):
        text = report.longrepr[2]
    else:
        text = str(report.longrepr or '')
    return ' '.join(text.split())[:300]


def pytest_collectreport(report):
    if report.failed:
        error = str(report.longrepr).strip().splitlines()[-1]
        _RESULTS.write('failed\t%s\t%s\n' % (report.nodeid, error.removeprefix('E').strip()))


def pytest_runtest_logreport(report):
    outcome, reason = _outcomes.get(report.nodeid, ('passed', ''))
    if _SEVERITY.index(report.outcome) > _SEVERITY.index(outcome):
        outcome, reason = report.outcome, _reason(report)
    _outcomes[report.nodeid] = outcome, reason
    if report.when == 'teardown':
        _RESULTS.write('%s\t%s\t%s\n' % (outcome, report.nodeid, reason))
