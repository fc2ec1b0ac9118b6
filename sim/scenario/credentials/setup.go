package credentials

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/rabbitmq"
)

// Names of the outside services, which are the targets of faults.
const (
	KeystoneName = "keystone"
	brokerName   = "broker"
)

// keystoneTimeout is short enough that a proxy's circuit breaker closes within recoveryTime.
const keystoneTimeout = 2 * time.Second

// keystoneSetup is the way in which the proxies of a run use Keystone.
type keystoneSetup struct {
	cacheTime  time.Duration
	memcached  bool
	swiftCache bool   // authtoken reaches memcached through the cache filter
	strategy   string // memcache_security_strategy
	catalog    bool
	ceilometer bool
	filters    []string

	serviceRoleRequired bool
}

func drawSetup(rng *rand.Rand) *keystoneSetup {
	k := &keystoneSetup{
		cacheTime: time.Duration(pick(rng, 0, 2, 3, 5, 10)) * time.Second,
		memcached: rng.IntN(2) == 0, swiftCache: rng.IntN(2) == 0, strategy: pick(rng, "None", "MAC", "ENCRYPT"),
		catalog: rng.IntN(2) == 0, ceilometer: rng.IntN(2) == 0, serviceRoleRequired: rng.IntN(2) == 0,
		filters: pick(rng, []string{"authtoken", "s3token", "keystoneauth"}, []string{"s3token", "authtoken", "keystoneauth"}),
	}
	k.filters = slices.Insert(k.filters, pick(rng, 0, len(k.filters)), "tempauth")
	if k.ceilometer {
		k.filters = append(k.filters, "ceilometer")
	}
	return k
}

// AddKeystone returns cfg with Keystone beside tempauth. The seed decides on the options, and on whether there is
// a message broker.
func AddKeystone(w *engine.World, cfg cluster.Config) cluster.Config {
	return drawSetup(w.Stream("keystone")).addTo(cfg)
}

func (k *keystoneSetup) addTo(cfg cluster.Config) cluster.Config {
	var id *identityService
	var brokerAddr string
	newKeystone := func(h *host.Host, ip string) (cluster.Service, error) {
		id = newIdentityService(h, ip, k)
		return id, nil
	}
	newBroker := func(h *host.Host, ip string) (cluster.Service, error) {
		brokerAddr = ip + ":5672"
		login := rabbitmq.Config{Username: "swift", Password: "broker-password", VirtualHost: "/"}
		return rabbitmq.New(h.Net, brokerAddr, login), nil
	}
	cfg.Services = append(cfg.Services, cluster.ServiceConfig{Name: KeystoneName, New: newKeystone})
	if k.ceilometer {
		cfg.Services = append(cfg.Services, cluster.ServiceConfig{Name: brokerName, New: newBroker})
	}
	if k.memcached {
		cfg.Memcacheds = 1
	}
	tuned := cfg.Tune
	cfg.Tune = func(l *layout.Cluster) {
		tuned(l)
		k.configure(l, id, brokerAddr)
	}
	return cfg
}

func (k *keystoneSetup) configure(l *layout.Cluster, id *identityService, brokerAddr string) {
	login, seconds, timeout := id.serviceUser.Options(id.server.URL()), k.cacheTime.Seconds(), keystoneTimeout.Seconds()
	authtoken := []string{
		login, "delay_auth_decision = true", fmt.Sprint("token_cache_time = ", seconds),
		fmt.Sprint("http_connect_timeout = ", timeout), fmt.Sprint("include_service_catalog = ", k.catalog),
		fmt.Sprint("service_token_roles_required = ", k.serviceRoleRequired),
	}
	if k.memcached {
		where := "memcached_servers = " + l.Memcached[0]
		if k.swiftCache {
			l.Cache, where = true, "cache = swift.cache"
		}
		authtoken = append(authtoken, where, "memcache_security_strategy = "+k.strategy, "memcache_secret_key = memcached-secret")
	}
	if l.AuthFilters = k.filters; l.Filters == nil {
		l.Filters = map[string][]string{}
	}
	prefix := "reseller_prefix = " + keystonePrefix
	l.Filters["authtoken"] = authtoken
	l.Filters["keystoneauth"] = []string{prefix, "operator_roles = " + operatorRole, "project_reader_roles = " + readerRole}
	l.Filters["s3token"] = []string{
		login, prefix, "auth_uri = " + id.server.URL(),
		fmt.Sprint("http_timeout = ", timeout), fmt.Sprint("secret_cache_duration = ", seconds),
		"delay_auth_decision = true", // tempauth has S3 users too
	}
	l.Filters["ceilometer"] = []string{
		prefix, "url = rabbit://swift:broker-password@" + brokerAddr + "/", "send_queue_size = 20", "ignore_projects =",
	}
}
