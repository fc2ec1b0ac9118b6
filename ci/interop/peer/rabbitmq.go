package peer

// RabbitMQ returns the command lines of an Erlang port mapper on the port epmd, and of a node of Debian's RabbitMQ that uses it.
// The node reads dir/rabbitmq.conf and keeps its files in dir. Both ports are on loopback.
func RabbitMQ(dir, epmd, distribution string) (mapper, server []string) {
	return []string{"/usr/lib/erlang/bin/epmd", "-address", "127.0.0.1", "-port", epmd}, []string{
		"env", "-i", "PATH=/usr/bin:/bin", "LANG=C.UTF-8", "HOME=" + dir, "ERL_EPMD_PORT=" + epmd,
		"ERL_AFLAGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none",
		"RUNNING_UNDER_SYSTEMD=true", // the script then replaces itself with the server
		"RABBITMQ_NODENAME=apus@localhost", "RABBITMQ_DIST_PORT=" + distribution, "RABBITMQ_CONFIG_FILE=" + dir + "/rabbitmq.conf",
		"RABBITMQ_CONF_ENV_FILE=" + dir + "/none", "RABBITMQ_ADVANCED_CONFIG_FILE=" + dir + "/none.config",
		"RABBITMQ_ENABLED_PLUGINS_FILE=" + dir + "/plugins", "RABBITMQ_MNESIA_BASE=" + dir + "/data", "RABBITMQ_LOG_BASE=" + dir,
		"/usr/lib/rabbitmq/bin/rabbitmq-server",
	}
}
