package api

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// A spec is one row of the API table. It describes how an API is served.
type spec struct {
	key      kmsg.Key
	min, max int16 // the served versions
	handler  handler
	route    route
	acl      aclRule
	trace    trace

	unlisted         bool  // served, but advertised only while the cluster has a client metrics subscription
	kafka4Min        int16 // the oldest version that Kafka 4 serves (KIP-896); set where old clients are counted
	topicIDsSince    int16 // the first version that identifies topics by ID only; set where an ID is authorized
	interBrokerSince int16 // the first version that only brokers send; it needs ClusterAction instead of acl
	groupMember      bool  // waits for the other members of a group, and is subject to the limit on large members
	tokenAPI         bool  // manages delegation tokens; see tokenRequestsForbidden
	emptyMessages    bool  // the error message of a success is empty instead of null, as in Kafka

	// waits means that the handler spends its time waiting for a coordinator or for replicas. That time does not count
	// toward the request_percentage quota, because Kafka spends it on other threads. Forwarded APIs always wait.
	waits bool

	// forward replaces ActiveController.Forward for an API that the broker has to process partly itself.
	forward func(s *Server, ctx context.Context, r *Request) (body []byte, err error)

	// tooLarge, if set, returns the response to a request that exceeds gregor.request.max.memory.bytes. Otherwise the
	// connection is closed, and the client may retry forever.
	tooLarge func(r *Request, limit *wire.LimitError) kmsg.Response

	// Set by resolve.
	check, interBrokerCheck *aclCheck
	codes                   *codeFields // of the response
	size                    sizer       // of the response
}

// A route says which listeners serve an API.
type route int8

const (
	brokersOnly     route = iota // listeners for clients and other brokers
	controllersOnly              // controller listeners
	everywhere                   // both kinds, each from this node's own state
	forwarded                    // both kinds, but a broker listener forwards the request to the active controller
)

// servedOn reports whether the API is served on controller listeners or, if controllers is false, on broker listeners.
func (a *spec) servedOn(controllers bool) bool {
	if controllers {
		return a.route != brokersOnly
	}
	return a.route != controllersOnly
}

// checkFor returns the authorization check for a version of the API.
func (a *spec) checkFor(version int16) *aclCheck {
	if a.interBrokerCheck != nil && version >= a.interBrokerSince {
		return a.interBrokerCheck
	}
	return a.check
}

// A handler processes the requests of one API. Use streaming or decoded to create one.
type handler struct {
	stream func(s *Server, ctx context.Context, r *Request, w *wire.Response) error

	call    func(s *Server, ctx context.Context, r *Request, req kmsg.Request) (kmsg.Response, error)
	request reflect.Type // the type of req
}

// streaming returns a handler that parses the request and appends the response to w.Buf itself. It also has to reserve
// memory, authorize and throttle.
func streaming(f func(*Server, context.Context, *Request, *wire.Response) error) handler {
	return handler{stream: f}
}

// decoded returns a handler that works on kmsg's structs. Server.serveDecoded does everything else.
func decoded[Q kmsg.Request, A kmsg.Response](f func(*Server, context.Context, *Request, Q) (A, error)) handler {
	return handler{
		request: reflect.TypeFor[Q](),
		call: func(s *Server, ctx context.Context, r *Request, req kmsg.Request) (kmsg.Response, error) {
			return f(s, ctx, r, req.(Q))
		},
	}
}

// specs returns the resolved table, which all servers of the process share and never modify. The first call panics if a row
// is inconsistent, so a mistake in the table fails the startup and not some later request.
var specs = sync.OnceValue(func() []spec {
	rows := table()
	for i := range rows {
		if err := rows[i].resolve(); err != nil {
			panic(fmt.Sprintf("BUG: API table row %s: %v", rows[i].key.Name(), err))
		}
	}
	return rows
})

// resolve validates the row and looks up the struct fields that are accessed by reflection.
func (a *spec) resolve() (err error) {
	req := a.key.Request()
	switch {
	case a.handler.stream == nil && a.handler.request != reflect.TypeOf(req):
		return fmt.Errorf("the handler takes %v, want %T", a.handler.request, req)
	case a.min > a.max || a.max > req.MaxVersion():
		return fmt.Errorf("versions %d to %d are not within 0 to %d", a.min, a.max, req.MaxVersion())
	case a.acl.isEmpty():
		return errors.New("no ACL rule")
	case a.trace == 0:
		return errors.New("no trace")
	case a.trace == byController && a.route != forwarded:
		return errors.New("the controller cannot trace a request that it does not get")
	}
	if a.check, err = a.acl.resolve(req); err != nil {
		return err
	}
	if a.interBrokerSince > 0 {
		if a.interBrokerCheck, err = (aclRule{request: onCluster(acl.ClusterAction)}).resolve(req); err != nil {
			return err
		}
	}
	a.waits = a.waits || a.route == forwarded
	response := structOf(req.ResponseKind()).Type()
	a.codes, a.size = findCodes(response), newSizer(response)
	return nil
}

// structOf returns the struct that a request or response points to.
func structOf(message any) reflect.Value { return reflect.ValueOf(message).Elem() }
