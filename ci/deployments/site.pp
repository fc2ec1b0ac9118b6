# A node with all of puppet-swift's services.
$memcached = ['localhost:11211']
$password = $facts['service_password']
$keystone = $facts['keystone_url']

class { 'swift': swift_hash_path_suffix => 'suffix' }
class { 'swift::memcache': memcache_servers => $memcached }
class { 'swift::storage::all':
  storage_local_net_ip => '127.0.0.1',
  account_pipeline     => ['healthcheck', 'recon', 'account-server'],
  container_pipeline   => ['healthcheck', 'recon', 'container-server'],
  object_pipeline      => ['healthcheck', 'recon', 'object-server'],
}
swift::storage::filter::healthcheck { ['account', 'container', 'object']: }
swift::storage::filter::recon { ['account', 'container', 'object']: }
class { ['swift::objectexpirer', 'swift::containerreconciler', 'swift::internal_client::cache', 'swift::proxy::cache']:
  memcache_servers => $memcached,
}
include swift::internal_client, swift::internal_client::catch_errors, swift::internal_client::proxy_logging

$pipeline = [
  'catch_errors', 'gatekeeper', 'healthcheck', 'proxy-logging', 'cache', 'listing_formats', 'container_sync', 'bulk', 'tempurl',
  'ratelimit', 'formpost', 'authtoken', 's3api', 's3token', 'keystone', 'staticweb', 'copy', 'container_quotas', 'account_quotas',
  'slo', 'dlo', 'versioned_writes', 'symlink', 'kms_keymaster', 'encryption', 'ceilometer', 'proxy-logging', 'proxy-server',
]
class { 'swift::proxy': proxy_local_net_ip => '127.0.0.1', pipeline => $pipeline }
class { 'swift::proxy::authtoken': password => $password, auth_url => $keystone, www_authenticate_uri => $keystone, system_scope => 'all' }
class { 'swift::proxy::s3token': password => $password, auth_url => $keystone, auth_uri => "${keystone}/v3" }
class { 'swift::proxy::ceilometer': password => $password, auth_url => $keystone, default_transport_url => $facts['transport_url'] }
class { 'swift::keymaster': password => $password, auth_endpoint => "${keystone}/v3", key_id => $facts['key_id'] }
($pipeline - 'proxy-server').each |$filter| { include "swift::proxy::${filter.regsubst('-', '_')}" }
