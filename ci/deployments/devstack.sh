# Writes /etc/swift with DevStack's configure_swift. The variables are those that stack.sh and
# local.conf would set.
TOP_DIR=$CHECKOUTS/devstack
FILES=$TOP_DIR/files DEST=$CHECKOUTS DATA_DIR=/srv STACK_USER=swift SYSLOG=False
ENABLED_SERVICES=key,rabbit,ceilometer,s3api,s-proxy,s-object,s-container,s-account
SERVICE_HOST=127.0.0.1 SERVICE_LOCAL_HOST=127.0.0.1 SERVICE_LISTEN_ADDRESS=0.0.0.0 SERVICE_PROTOCOL=http
MEMCACHE_SERVERS=localhost:11211 SWIFT_HASH=suffix
RABBIT_USERID=guest RABBIT_PASSWORD=guest RABBIT_HOST=127.0.0.1
SSL_BUNDLE_FILE=$DATA_DIR/ca-bundle.pem # exists only with tls-proxy
SWIFT_EXTRAS_MIDDLEWARE_LAST="keymaster encryption"

source "$TOP_DIR/functions"
source "$TOP_DIR/lib/keystone"
source "$TOP_DIR/lib/rpc_backend"
source "$TOP_DIR/lib/swift"
KEYSTONE_SERVICE_URI=$KEYSTONE_URL KEYSTONE_SERVICE_URI_V3=$KEYSTONE_URL/v3
is_ubuntu() { false; } # no rsync service to enable
sudo() { "$@"; }
SWIFT_BIN_DIR=$(mktemp -d) # no daemons to stop
ln -s /bin/true "$SWIFT_BIN_DIR/swift-init"

set -e
configure_swift
mkdir -p "$SWIFT_DATA_DIR/cache" # as create_swift_disk does
iniset /etc/swift/proxy-server.conf filter:keymaster encryption_root_secret "$ROOT_SECRET"
