package visibility

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// AccessSettings returns the settings of a broker, as if it had an authorizer. It needs DescribeConfigs on the cluster.
// With an error, and for the values that Apache Kafka withholds, it returns the defaults, which allow the least.
func AccessSettings(ctx context.Context, from kmsg.Requestor, broker int32) (acl.Settings, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(broker)),
	}}
	resp, err := req.RequestWith(ctx, from)
	if err == nil && len(resp.Resources) != 1 {
		err = kerr.InvalidRequest // a compatible service that has no broker configs
	}
	if err != nil {
		return acl.SettingsOf(nil), err
	}
	configs := map[string]string{}
	for _, entry := range resp.Resources[0].Configs {
		if entry.Value != nil {
			configs[entry.Name] = *entry.Value
		}
	}
	settings := acl.SettingsOf(configs)
	settings.Logins = loginsIn(configs)
	return settings, kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// loginsIn returns what the described configs of a broker show of its listeners.
func loginsIn(configs map[string]string) acl.Logins {
	upper := func(key string) string { return strings.ToUpper(strings.TrimSpace(configs[key])) }
	protocols := map[string]string{}
	for _, item := range config.SplitList(upper("listener.security.protocol.map")) {
		name, protocol, _ := strings.Cut(item, ":")
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	controllers := config.SplitList(upper("controller.listener.names"))
	interBroker := cmp.Or(upper("inter.broker.listener.name"), upper("security.inter.broker.protocol"))
	var listeners []acl.Listener
	for _, item := range config.SplitList(upper("listeners")) {
		name, address, _ := strings.Cut(item, "://")
		if slices.Contains(controllers, name) {
			continue
		}
		protocol, ok := security.ParseProtocol(cmp.Or(protocols[name], name))
		if !ok {
			return acl.LoginsUnknown
		}
		clientAuth := cmp.Or(upper("listener.name."+strings.ToLower(name)+".ssl.client.auth"), upper("ssl.client.auth"))
		host, _, _ := net.SplitHostPort(strings.ToLower(address))
		listeners = append(listeners, acl.Listener{
			Open:        acl.AcceptsAnonymous(protocol, strings.ToLower(clientAuth)),
			InterBroker: name == interBroker,
			Loopback:    config.Listener{Host: host}.Loopback(),
		})
	}
	if len(listeners) == 0 {
		return acl.LoginsUnknown
	}
	return acl.LoginsOf(listeners)
}
