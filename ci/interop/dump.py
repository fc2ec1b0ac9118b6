"""dump.py DEVICE prints the contents of a device as JSON: file path -> content.

Extended attributes, pickles and JSON are decoded, because their key order is
insignificant; databases are shown as schema and rows. Permissions are omitted
for object files and async_pending: Python Swift's object files have os.open's
default mode (0755), while apus uses the 0600 that Python Swift gives its named
temporary files. Values that depend on randomness or the clock (IDs, row IDs,
PIDs, creation times) are omitted.
"""
import base64
import hashlib
import json
import os
import pickle
import re
import sqlite3
import sys

VOLATILE = {'id', 'created_at'}  # columns of the table that describes a database
ORDER = {'ROWID'}  # depends on the order in which pending rows were merged
BLOCK_CHECKSUMS = 'user.swift.metadata_crc32c'  # an addition of apus, which Swift ignores


def text(v):
    if isinstance(v, bytes):
        return v.decode('latin1')
    if isinstance(v, dict):
        return {str(text(k)): text(x) for k, x in sorted(v.items(), key=str)}
    if isinstance(v, (list, tuple)):
        return [text(x) for x in v]
    return v


def attributes(path):
    raw = b''
    for i in range(1000):
        key = 'user.swift.metadata' + (str(i) if i else '')
        try:
            raw += os.getxattr(path, key)
        except OSError:
            break
    if not raw:
        return None
    names = sorted(n for n in os.listxattr(path) if n.startswith('user.') and n != BLOCK_CHECKSUMS)
    check = os.getxattr(path, 'user.swift.metadata_checksum')
    return {'names': names, 'checksum': check == hashlib.md5(raw).hexdigest().encode(),
            'value': text(pickle.loads(raw, encoding='bytes'))}


def database(path):
    db = sqlite3.connect('file:%s?mode=ro' % path, uri=True)
    db.create_function('chexor', 3, lambda *a: None)
    db.row_factory = sqlite3.Row
    out = {'schema': {}, 'rows': {}, 'page_size': db.execute('PRAGMA page_size').fetchone()[0],
           'auto_vacuum': db.execute('PRAGMA auto_vacuum').fetchone()[0],
           'journal': db.execute('PRAGMA journal_mode').fetchone()[0]}
    for r in db.execute('SELECT type, name, tbl_name, sql FROM sqlite_master'):
        sql = re.sub(r'\s+', ' ', r['sql'] or '').replace(' (', '(').replace('( ', '(').replace(' )', ')')
        out['schema']['%s %s' % (r['type'], r['name'])] = sql.strip().rstrip(';').strip().lower()
        if r['type'] != 'table' or r['name'] == 'sqlite_sequence':
            continue
        drop = VOLATILE if r['name'].endswith(('_stat', '_info')) else ORDER
        out['rows'][r['name']] = sorted((
            {k: json.loads(x[k]) if k == 'metadata' and x[k] else text(x[k]) for k in x.keys() if k not in drop}
            for x in db.execute('SELECT * FROM "%s"' % r['name'])), key=str)
    return out


def content(path):
    name = os.path.basename(path)
    with open(path, 'rb') as f:
        raw = f.read()
    if name.endswith('.db'):
        return database(path)
    if name == 'hashes.invalid':
        return {'suffixes': sorted(set(raw.decode().split()))}
    if name == 'hashes.pkl':
        v = text(pickle.loads(raw, encoding='bytes'))
        v.pop('updated', None)
        return {'value': v}
    if '/async_pending' in path:
        v = text(pickle.loads(raw, encoding='bytes'))
        v['headers'].pop('User-Agent', None)
        v.pop('db_state', None)  # added after Swift 2.30.1
        return {'value': v}
    if name.endswith('.pending'):
        return {'rows': [text(pickle.loads(base64.b64decode(x), encoding='bytes')) for x in raw.split(b':') if x]}
    return {'md5': hashlib.md5(raw).hexdigest(), 'size': len(raw), 'attributes': attributes(path)}


root = sys.argv[1]
out = {}
for at, dirs, names in os.walk(root):
    for n in names:
        path = os.path.join(at, n)
        if n.endswith('.pending') and not os.path.getsize(path):
            continue  # an empty file is equivalent to none
        if n == '.lock' and os.path.basename(at).startswith('redo_log'):
            continue  # empty, and created only by apus
        if os.path.relpath(at, root) in ('labels', 'update_slots'):
            continue  # only apus writes these, and Swift does not look there
        v = content(path)
        if isinstance(v, dict) and not os.path.relpath(path, root).startswith(('objects', 'async_pending')):
            v['mode'] = oct(os.stat(path).st_mode & 0o777)
        out[os.path.relpath(path, root)] = v
json.dump(out, sys.stdout)
