package quorumrecovery

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Handler returns a handler that serves the requests of gregor cluster recover, which need no quorum, and passes all
// others to next.
func (r *Node) Handler(next wire.Handler) wire.Handler { return recoveryHandler{r, next} }

type recoveryHandler struct {
	recovery *Node
	next     wire.Handler
}

// Handle implements wire.Handler.
func (h recoveryHandler) Handle(ctx context.Context, r *wire.Request, w *wire.Response) error {
	if r.Key == extension.RecoverKey || r.Key == extension.RecoverNodeKey {
		return h.recovery.serve(ctx, r, w)
	}
	return h.next.Handle(ctx, r, w)
}

func (r *Node) serve(ctx context.Context, req *wire.Request, w *wire.Response) error {
	var result any
	err := r.authorize(req)
	if err == nil {
		req.Pin() // the last node of a cluster is isolated, and disconnects its clients
		r.audit(req)
		result, err = r.Agent.Serve(ctx, req.Key, req.Body, r.maybeClient(req))
	}
	w.Buf, err = recoveryplan.AppendResponse(w.Buf, result, err)
	return err
}

// audit logs the caller of a recovery before it begins, because the recovery restarts this node.
func (r *Node) audit(req *wire.Request) {
	var command recoveryplan.Request
	if req.Key == extension.RecoverKey && json.Unmarshal(req.Body, &command) == nil && command.Execute {
		e := audit.Entry{Author: audit.AuthorOf(req.Caller), Changes: []audit.Change{{Action: "quorum recovery requested"}}}
		e.Log(r.opts.Logger)
	}
}

// maybeClient reports whether an authorized request may be from an ordinary client. It is not if it has arrived on a
// controller listener, or if an operator has granted the permission to its authenticated principal.
func (r *Node) maybeClient(req *wire.Request) bool {
	switch z := r.opts.Channels.Authorizer; {
	case slices.Contains(r.config.ControllerListeners(), req.Listener):
		return false
	case z == nil || req.Caller.Principal == security.Anonymous:
		return true
	default:
		return !z.IsSuper(&req.Caller) && r.config.Bool("allow.everyone.if.no.acl.found")
	}
}

// authorize requires Alter on the cluster from an operator. Another node needs ClusterAction, and must use a listener
// for nodes, because it receives the credentials that the metadata holds.
func (r *Node) authorize(req *wire.Request) error {
	action, name := acl.Action{Operation: acl.Alter, Type: acl.Cluster, Name: acl.ClusterName}, "Alter"
	if req.Key == extension.RecoverNodeKey {
		action.Operation, name = acl.ClusterAction, "ClusterAction"
		listener := req.Listener
		if !r.opts.Mode.Clustered() || listener != r.config.InterBrokerListener() && !slices.Contains(r.config.ControllerListeners(), listener) {
			return fmt.Errorf("listener %s does not serve other nodes", listener)
		}
	}
	z := r.opts.Channels.Authorizer
	if z == nil || z.IsSuper(&req.Caller) {
		return nil
	}
	if !r.opts.HasACLs() {
		z = r.localAuthorizer()
	}
	if z == nil || !z.Authorize(&req.Caller, action, "Recover", new(acl.Memo)) {
		return fmt.Errorf("CLUSTER_AUTHORIZATION_FAILED: %s needs %s on the cluster, or must be in super.users", req.Caller.Principal, name)
	}
	return nil
}

// localACLs are the ACLs in this node's metadata log. Without a quorum, the node has not applied that log.
type localACLs struct {
	expires time.Time
	load    func() *acl.Authorizer
}

// localACLsAge keeps unauthorized requests from causing a read of the metadata log each.
const localACLsAge = 5 * time.Second

// localAuthorizer returns nil if this node has no readable metadata.
func (r *Node) localAuthorizer() *acl.Authorizer {
	cached := r.acls.Load()
	if cached == nil || time.Now().After(cached.expires) {
		r.acls.CompareAndSwap(cached, &localACLs{time.Now().Add(localACLsAge), sync.OnceValue(r.readACLs)})
	}
	return r.acls.Load().load()
}

func (r *Node) readACLs() *acl.Authorizer {
	own, err := r.Agent.ReadCopy()
	if err != nil || own.End.Offset == 0 {
		return nil
	}
	var bindings []acl.Binding
	for record := range own.Image.ACLs() {
		bindings = append(bindings, controller.BindingOf(record))
	}
	z := acl.New(acl.Options{AllowEveryone: r.config.Bool("allow.everyone.if.no.acl.found"), Logger: r.opts.Logger, Loaded: func() bool { return true }})
	z.Update(nil, bindings)
	return z
}

// UseLocalUsers lets the SCRAM users in this node's metadata log authenticate before the log has been applied.
func (r *Node) UseLocalUsers() {
	if len(r.opts.Channels.All()) == 0 {
		return
	}
	own, err := r.Agent.ReadCopy()
	if err == nil { // the startup reports an unreadable log
		r.opts.Channels.UseLocalUsers(own.Image)
	}
}
