package readonly

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// producerIDExpiration is the largest value of producer.id.expiration.ms.
const producerIDExpiration = math.MaxInt32 * time.Millisecond

const authorizerKey = "authorizer.class.name"

// hasTier reports whether the operator has configured tiered storage.
func (v *View) hasTier() bool {
	return v.o.Broker.Tier != "" || v.o.Written[config.TierKey] != "" || strings.EqualFold(v.o.Written["remote.log.storage.system.enable"], "true")
}

// configure derives the options of the broker from those of the operator, whose file may be that of a former broker.
func (v *View) configure(context.Context) error {
	o, written, longest := v.o.Broker, v.o.Written, strconv.Itoa(math.MaxInt32)
	set := map[string]string{
		"node.id": strconv.Itoa(NodeID), "auto.create.topics.enable": "false", "gregor.disk.reserve.bytes": "0",
		"offsets.retention.minutes": longest, "producer.id.expiration.ms": longest,
	}
	for key, value := range map[string]string{
		"process.roles": "", "controller.quorum.voters": "", "controller.quorum.bootstrap.servers": "", "controller.listener.names": "",
		"metadata.log.dir": "", "cordoned.log.dirs": "", "broker.id": set["node.id"],
		"offsets.topic.replication.factor": "1", "share.coordinator.state.topic.replication.factor": "1",
	} {
		if written[key] != "" {
			set[key] = value
		}
	}
	if _, ok := written["group.initial.rebalance.delay.ms"]; !ok {
		set["group.initial.rebalance.delay.ms"] = "0"
	}
	if cmp.Or(written["log.retention.ms"], written["log.retention.minutes"], written["log.retention.hours"]) == "" {
		set["log.retention.ms"] = "-1" // the former default is unknown, and a copy must not delete records on a guess
	}
	if err := v.configureAccess(set); err != nil {
		return err
	}

	o.Set = slices.Clone(o.Set)
	for _, key := range slices.Sorted(maps.Keys(set)) {
		o.Set = append(o.Set, key+"="+set[key])
	}
	var process broker.Process
	if o.Process != nil {
		process = *o.Process
	}
	process.ReadOnly = &broker.ReadOnly{Problems: v.Problems}
	o.Process, o.FS, o.DataDir, o.Listen, o.Advertise = &process, v.fs, strings.Join(v.o.Dirs, ","), "", ""
	v.Broker = o
	return nil
}

// configureAccess adds the listeners and the authorizer. The stored users and ACLs apply unless the operator has configured
// listeners or an authorizer.
func (v *View) configureAccess(set map[string]string) error {
	o, written := v.o.Broker, v.o.Written
	listeners, protocol := withoutControllers(written, "listeners"), "PLAINTEXT"
	authentication := "the configured listeners"
	if o.Listen != "" || listeners == "" {
		authentication = "no authentication"
		mechanisms := v.scramMechanisms()
		if mechanisms == nil && v.had(accessstate.Login|accessstate.AllLogins) {
			return errors.New("the former brokers needed a login, but the metadata has no SCRAM users. Pass a former broker's " +
				"--config without --listen. To serve clients without a login, use --set listeners=PLAINTEXT://" + gregor.DefaultListen + " instead")
		}
		if mechanisms != nil {
			protocol, authentication = "SASL_PLAINTEXT", "the users of the metadata, with "+strings.Join(mechanisms, " or ")
			set["sasl.enabled.mechanisms"], set["sasl.mechanism.inter.broker.protocol"] = strings.Join(mechanisms, ","), mechanisms[0]
		}
		listeners = protocol + "://" + cmp.Or(o.Listen, gregor.DefaultListen)
		set["listener.security.protocol.map"], set["security.inter.broker.protocol"] = protocol+":"+protocol, protocol
		for _, key := range []string{"advertised.listeners", "inter.broker.listener.name"} {
			if written[key] != "" && !slices.ContainsFunc(o.Set, func(s string) bool { return strings.HasPrefix(s, key+"=") }) {
				set[key] = "" // they belong to the replaced listeners
			}
		}
	} else if written["advertised.listeners"] != "" {
		set["advertised.listeners"] = withoutControllers(written, "advertised.listeners")
	}
	set["listeners"] = listeners
	if o.Advertise != "" {
		name, _, _ := strings.Cut(listeners, "://")
		set["advertised.listeners"] = name + "://" + o.Advertise
	}

	authorizer, isWritten := written[authorizerKey]
	authorization := "no ACLs"
	if !isWritten && (v.hasACLs() || v.had(accessstate.Authorizer)) {
		authorizer = config.StandardAuthorizer
		set[authorizerKey] = authorizer
	}
	if authorizer != "" {
		authorization = "the ACLs of the metadata"
	}
	v.Access = authentication + "; " + authorization
	if authorizer == "" && slices.ContainsFunc(config.SplitList(listeners), isOpenToNetwork) {
		v.warn(problem.ReadOnlyUnprotected, "every host that reaches "+listeners+" can read all records, because there is no authentication and there are no ACLs",
			"listen on 127.0.0.1, or configure listeners that authenticate")
	}
	return nil
}

// had reports whether any of the former brokers had a kind of protection.
func (v *View) had(fact accessstate.Protection) bool {
	return slices.ContainsFunc(v.stored.Brokers(), func(b *metadata.Broker) bool { return accessstate.Of(b).Has(fact) })
}

// withoutControllers returns a list of listeners without those of the controller.
func withoutControllers(written map[string]string, key string) string {
	controllers := config.SplitList(strings.ToUpper(written["controller.listener.names"]))
	return strings.Join(slices.DeleteFunc(config.SplitList(written[key]), func(listener string) bool {
		name, _, _ := strings.Cut(listener, "://")
		return slices.Contains(controllers, strings.ToUpper(name))
	}), ",")
}

func isOpenToNetwork(listener string) bool {
	address, isPlain := strings.CutPrefix(listener, "PLAINTEXT://")
	host, _, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	return isPlain && host != "localhost" && !ip.IsLoopback()
}

func (v *View) hasACLs() bool {
	for range v.stored.ACLs() {
		return true
	}
	return false
}

// scramMechanisms returns the mechanisms for which the metadata has users.
func (v *View) scramMechanisms() (names []string) {
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		if controller.HasUsers(v.stored, m) {
			names = append(names, m.String())
		}
	}
	return names
}
