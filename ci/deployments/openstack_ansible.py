"""Writes /etc/swift as OpenStack-Ansible's role os_swift does on a host with all services.

The role has no sections for S3 and the keymaster, so they are added as overrides.
"""
import configparser
import glob
import os

import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar

env = os.environ
role = env['CHECKOUTS'] + '/openstack-ansible-os_swift'
loader = DataLoader()
variables = {**loader.load_from_file(role + '/defaults/main.yml'), **loader.load_from_file(role + '/vars/main.yml')}
variables.update(
    ansible_managed='Ansible managed', inventory_hostname='node', physical_host='node',
    ansible_facts={'processor_vcpus': 2, 'processor_threads_per_core': 1},
    groups={'swift_hosts': ['node'], 'ceilometer_all': ['node']},
    swift={'mount_point': '/srv/node', 'storage_policies': [{'policy': {'index': 0, 'name': 'default', 'default': True}}]},
    swift_storage_address='127.0.0.1', swift_hash_path_prefix='prefix', swift_hash_path_suffix='suffix',
    memcached_servers='127.0.0.1:11211', memcached_encryption_key='cache-key',
    keystone_service_adminuri=env['KEYSTONE_URL'], keystone_service_internaluri=env['KEYSTONE_URL'],
    keystone_service_adminuri_insecure=False, keystone_service_region=env['REGION'],
    swift_service_password=env['SERVICE_PASSWORD'], gnocchi_service_project_name='service',
    swift_oslomsg_notify_userid='guest', swift_oslomsg_notify_password='guest', swift_oslomsg_notify_vhost='',
    swift_container_sync_realms=[{'name': 'realm', 'key1': 'key', 'clustername1': 'http://127.0.0.1:8080/v1/',
                                  'clustername2': 'http://127.0.0.2:8080/v1/'}],
    swift_proxy_server_conf_overrides={
        'filter:s3api': {'use': 'egg:swift#s3api'},
        'filter:s3token': {
            'use': 'egg:swift#s3token', 'auth_uri': env['KEYSTONE_URL'] + '/v3', 'auth_url': env['KEYSTONE_URL'],
            'auth_type': 'password', 'username': 'swift', 'password': env['SERVICE_PASSWORD'], 'project_name': 'service',
            'user_domain_id': 'default', 'project_domain_id': 'default'},
        'filter:keymaster': {'use': 'egg:swift#keymaster', 'encryption_root_secret': env['ROOT_SECRET']},
    })
pipeline = list(variables['swift_middleware_list'])
pipeline.insert(pipeline.index('keystoneauth'), 's3api s3token')
pipeline.insert(-2, 'keymaster encryption')
variables['swift_middleware_list'] = pipeline
templar = Templar(loader, variables=variables)


def templates():
    """Yields the arguments of the role's config_template tasks."""
    for name in sorted(glob.glob(role + '/tasks/*.yml')):
        with open(name) as tasks:
            for task in yaml.safe_load(tasks):
                args = task.get('openstack.config_template.config_template')
                if args and task.get('when') != 'swift_dedicated_replication':
                    yield from task.get('with_items', [args])


for args in templates():
    if 'dispersion' in args['src']:  # no daemon reads it
        continue
    # Like config_template, merge repeated options and apply the overrides.
    conf = configparser.RawConfigParser(strict=False)
    conf.optionxform = str
    with open(f"{role}/templates/{args['src']}") as source:
        conf.read_string(templar.template(source.read(), convert_data=False))
    conf.read_dict(templar.template(args['config_overrides']))
    os.makedirs(os.path.dirname(args['dest']), exist_ok=True)
    with open(args['dest'], 'w') as out:
        conf.write(out)
