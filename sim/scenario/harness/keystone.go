package harness

import (
	"fmt"
	"slices"
	"time"

	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/model"
	"apus/sim/rabbitmq"
)

// KeystoneOption makes a run use Keystone ("on") or only tempauth ("off"). By default a third
// of the seeds use Keystone.
const KeystoneOption = "keystone"

// Names of the outside services, which are the targets of faults.
const (
	keystoneName = "keystone"
	brokerName   = "broker"
)

// keystoneTimeout is short enough that a proxy's circuit breaker closes within the settle time of
// the fault budget.
const keystoneTimeout = 2 * time.Second

// checkKeystoneOption returns an error if [KeystoneOption] has an invalid value.
func checkKeystoneOption(w *engine.World) error {
	if value, given := w.Options[KeystoneOption]; given && value != "on" && value != "off" {
		return fmt.Errorf("option %s is %q; it must be on or off", KeystoneOption, value)
	}
	return nil
}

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
	delayS3Decision     bool // tempauth has S3 users too
}

// drawKeystone returns the setup of the run, or nil if it does not use Keystone.
func drawKeystone(w *engine.World, option string, needsTempauth bool) *keystoneSetup {
	rng := w.Stream("keystone")
	if drawn := rng.IntN(3) == 0; option == "off" || option != "on" && !drawn {
		return nil
	}
	k := &keystoneSetup{
		cacheTime: time.Duration([]int{0, 2, 3, 5, 10}[rng.IntN(5)]) * time.Second,
		memcached: rng.IntN(2) == 0, swiftCache: rng.IntN(2) == 0, strategy: []string{"None", "MAC", "ENCRYPT"}[rng.IntN(3)],
		catalog: rng.IntN(2) == 0, ceilometer: rng.IntN(3) == 0,
		filters: []string{"authtoken", "s3token", "keystoneauth"},
	}
	if rng.IntN(2) == 0 {
		k.filters = []string{"s3token", "authtoken", "keystoneauth"}
	}
	if first, beside := rng.IntN(2) == 0, rng.IntN(3) == 0 || needsTempauth; beside && first {
		k.filters = slices.Insert(k.filters, 0, "tempauth")
	} else if beside {
		k.filters = append(k.filters, "tempauth")
	}
	if k.ceilometer {
		k.filters = append(k.filters, "ceilometer")
	}
	k.serviceRoleRequired = rng.IntN(2) == 0
	return k
}

// withKeystone adds Keystone to the clusters of the runs that use it.
func withKeystone(base func(*engine.World) cluster.Config) func(*engine.World) cluster.Config {
	return func(w *engine.World) cluster.Config {
		cfg := base(w)
		// Tempauth's reseller admin deletes an account.
		if k := drawKeystone(w, w.Options[KeystoneOption], cfg.Repair.Interval > 0); k != nil {
			return k.addTo(cfg)
		}
		return cfg
	}
}

// AddKeystone returns cfg with Keystone beside tempauth.
func AddKeystone(w *engine.World, cfg cluster.Config) cluster.Config {
	k := drawKeystone(w, "on", true)
	if k.delayS3Decision = true; !k.ceilometer && w.Stream("ceilometer").IntN(3) == 0 {
		k.ceilometer, k.filters = true, append(k.filters, "ceilometer")
	}
	return k.addTo(cfg)
}

func (k *keystoneSetup) addTo(cfg cluster.Config) cluster.Config {
	var id *identityService
	var brokerAddr string
	cfg.Services = append(cfg.Services, cluster.ServiceConfig{Name: keystoneName, New: func(h *host.Host, ip string) (cluster.Service, error) {
		id = newIdentityService(h, ip, k)
		return id, nil
	}})
	if k.ceilometer {
		cfg.Services = append(cfg.Services, cluster.ServiceConfig{Name: brokerName, New: func(h *host.Host, ip string) (cluster.Service, error) {
			brokerAddr = ip + ":5672"
			return rabbitmq.New(h.Net, brokerAddr, rabbitmq.Config{Username: "swift", Password: "broker-password", VirtualHost: "/"}), nil
		}})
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
		login, prefix, "auth_uri = " + id.server.URL(), fmt.Sprint("http_timeout = ", timeout), fmt.Sprint("secret_cache_duration = ", seconds),
		fmt.Sprint("delay_auth_decision = ", k.delayS3Decision),
	}
	l.Filters["ceilometer"] = []string{prefix, "url = rabbit://swift:broker-password@" + brokerAddr + "/", "send_queue_size = 20", "ignore_projects ="}
}

// keystoneFacts returns the facts about Keystone, or nil if the run does not use it.
func keystoneFacts(c *cluster.Cluster, p plan.Plan) *model.Keystone {
	id, ok := c.Service(keystoneName).(*identityService)
	if !ok {
		return nil
	}
	return &model.Keystone{
		CacheTime: id.setup.cacheTime, Timeout: keystoneTimeout, SharedCache: id.setup.memcached,
		ServiceRoleRequired: id.setup.serviceRoleRequired, Outages: outages(p, keystoneName),
	}
}

// outages returns the periods of the faults of an outside service.
func outages(p plan.Plan, service string) (found []model.Impairment) {
	for _, e := range p {
		if e.Target == service {
			found = append(found, model.Impairment{Node: service, From: e.At, To: e.At + e.For, Why: e.String()})
		}
	}
	return found
}
