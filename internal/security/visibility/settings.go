package visibility

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// AuthorizerSettings returns the settings of a broker that has an authorizer. It needs DescribeConfigs on the cluster.
// With an error, and for the values that Apache Kafka withholds, it returns the defaults, which allow the least.
func AuthorizerSettings(ctx context.Context, from kmsg.Requestor, broker int32) (acl.Settings, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(broker)),
		ConfigNames:  []string{acl.AllowEveryoneKey, acl.SuperUsersKey},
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
	return acl.SettingsOf(configs), kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}
