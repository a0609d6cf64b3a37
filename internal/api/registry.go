package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// serveRegistry answers extension.RegistryTag. The response lacks the tag if the cluster has no registry.
func (s *Server) serveRegistry(ctx context.Context, r *Request, request extension.RegistryRequest) (none extension.RegistryResponse, _ error) {
	switch {
	case s.Registry == nil || !registrystate.Enabled(s.Metadata()) && request.Principal == "":
		return none, errNotServed
	case request.Principal != "" && !s.authorize(r, acl.ClusterAction, acl.Cluster, acl.ClusterName):
		return none, kerr.ClusterAuthorizationFailed
	}
	caller := r.Caller
	if request.Principal != "" {
		address, _ := netip.ParseAddr(request.Address) // without one, only ACLs for all hosts match
		caller = security.Caller{Principal: security.Principal(request.Principal), Addr: address}
	}
	resp := s.Registry.Serve(ctx, caller, request)
	cost := registryResponseCopies * int64(len(resp.Body))
	if request.Method == http.MethodDelete || r.TryReserve(cost) {
		return resp, nil
	}
	// The response is dropped during the wait. Only a deletion cannot be repeated.
	if err := r.Reserve(cost); err != nil {
		return none, err
	}
	return s.Registry.Serve(ctx, caller, request), nil
}

// registryResponseCopies is the memory for encoding a response of the registry as a tagged field, relative to its body.
const registryResponseCopies = 6

var errNoValidation = errcode.New(kerr.InvalidRecord, "the topic requires schema validation, but this broker is a Go program without the package schemaregistry")

// AppendValidated is Partition.Append with the topic's schema validation, if it has any. Every write of records to a user's topic
// must use it, except those of a mirror. registry is nil if the program includes none.
func AppendValidated(ctx context.Context, registry host.Registry, partition *replica.Partition, set []byte, o replica.AppendOptions) (commitlog.AppendInfo, error) {
	if rules := partition.SchemaRules(); rules.IsSet() {
		return appendWithRules(ctx, registry, partition, set, o, rules)
	}
	return partition.Append(set, o)
}

// appendWithRules is a function of its own, so that other appends do not allocate the variables of its closure.
func appendWithRules(ctx context.Context, registry host.Registry, partition *replica.Partition, set []byte, o replica.AppendOptions,
	rules record.SchemaRules,
) (info commitlog.AppendInfo, err error) {
	if registry == nil {
		return info, errNoValidation
	}
	err = registry.Validate(ctx, partition.ID().Topic, rules, set, func(c record.Checker) (err error) {
		o.Checker = c
		info, err = partition.Append(set, o)
		return err
	})
	if errors.Is(err, host.ErrNotCurrent) { // every producer retries after this code, as during the verification of a transaction
		err = errcode.New(kerr.NotEnoughReplicas, err.Error())
	}
	return info, err
}

// checkSchemaRecords rejects a record set for _schemas that no registry would write. The topic cannot be closed to clients, because
// other registries and restores write to it as ordinary producers.
func (p *produceWork) checkSchemaRecords(name string, set []byte) error {
	if name != topic.Schemas || p.internal || !p.s.Config().Protects(name) {
		return nil
	}
	for b, err := range record.Batches(set) {
		if err != nil {
			break // the log rejects it
		}
		for r, err := range b.RecordsMax(schemaBatchMax) {
			if err == nil {
				err = store.CheckKey(r.Key)
			}
			if err != nil {
				return errcode.New(kerr.InvalidRecord, config.SchemasTopic.Rejection(fmt.Sprintf("other registries cannot read this record (%v)", err)).Error())
			}
		}
	}
	return nil
}

// schemaBatchMax limits the decompressed size of a client's batch for _schemas.
const schemaBatchMax = 16 << 20
