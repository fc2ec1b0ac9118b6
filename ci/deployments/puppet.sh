# Writes /etc/swift with puppet-swift and site.pp. Only the resources that are options in
# configuration files are applied, and no packages or services.
set -euo pipefail
dir=$(mktemp -d)
mkdir "$dir/modules"
for name in puppet-swift puppet-openstacklib puppet-oslo puppetlabs-stdlib; do
  ln -s "$CHECKOUTS/$name" "$dir/modules/${name#*-}"
done
ln -s /usr/share/puppet/modules/{concat,inifile,rsync,xinetd} "$dir/modules"
types=$(cd "$CHECKOUTS/puppet-swift/lib/puppet/type" && echo swift_*_config.rb)
types=${types//.rb/}
export FACTER_keystone_url=$KEYSTONE_URL FACTER_service_password=$SERVICE_PASSWORD FACTER_transport_url=$TRANSPORT_URL FACTER_key_id=$KEY_ID
puppet apply site.pp --confdir "$dir" --vardir "$dir/var" --publicdir "$dir/public" --modulepath "$dir/modules" \
  --tags "swift_config,${types// /,}" --log_level warning --detailed-exitcodes || [ $? = 2 ] # 2: changes, and no failures
touch /etc/swift/ceilometer.conf # a file resource, which has no options by default
