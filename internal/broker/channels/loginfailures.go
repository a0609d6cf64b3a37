package channels

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// loginFailureLifetime is how long a failure counts without another attempt, because the other node may have left.
const loginFailureLifetime = time.Minute

// loginFailures remembers the nodes that a Dialer reaches, but to which it cannot log in.
type loginFailures struct {
	mu        sync.Mutex
	byAddress map[string]loginFailure
}

type loginFailure struct {
	err error
	at  time.Time
}

// observe records the result of an attempt to connect. err is nil unless the login has failed.
func (f *loginFailures) observe(address string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.byAddress, address)
		return
	}
	if f.byAddress == nil {
		f.byAddress = map[string]loginFailure{}
	}
	f.byAddress[address] = loginFailure{err, time.Now()}
}

// LoginProblem describes the failed logins to other nodes, if there are any. It may be called before SetUp.
func (d *Dialer) LoginProblem() (_ problem.Problem, failed bool) {
	f := &d.failures
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byAddress, func(_ string, last loginFailure) bool { return time.Since(last.at) > loginFailureLifetime })
	if len(f.byAddress) == 0 {
		return problem.Problem{}, false
	}
	first := slices.Min(slices.Collect(maps.Keys(f.byAddress)))
	cause := fmt.Sprintf("this node cannot log in to %s on listener %s; %s: %s",
		human.Count(len(f.byAddress), "other node"), d.channel.Name, first, human.ErrorLine(f.byAddress[first].err))
	const remedy = "compare the credentials and certificates of this node with what the others accept; " +
		"see docs/security.md#security-between-nodes"
	return problem.NodeLoginFailed.New(cause, remedy), true
}
