package admin

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/advertised"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// report adds the result of a finished probe to h.
func (p *brokerProbe) report(h *ProbedHealth) {
	result := BrokerProbe{Broker: p.id, Address: p.address, Status: ProbeOK, Topic: p.topic.name, Passed: p.passed, Step: p.step}
	if p.err != nil {
		result.Error = p.shared.describeError(p.err)
	}
	cause := fmt.Sprintf("broker %d at %s: the probe failed at the step %q (%s)", p.id, p.address, p.step, result.Error)
	switch {
	case p.err == nil:
	case p.cordoned():
		result.Status = ProbeSkipped
		h.Warnings = append(h.Warnings, fmt.Sprintf("broker %d at %s was not probed, because all its log directories are cordoned", p.id, p.address))
	case unauthorized(p.err):
		result.Status = ProbeSkipped
		denied := newProblem(problem.Unauthorized, cause, probePermissions)
		denied.Kind = ProbeDenied
		h.Problems = append(h.Problems, denied)
	default:
		result.Status = ProbeFailure
		h.Problems = append(h.Problems, newProblem(problem.ProbeFailed, cause, p.remedy()))
	}
	if p.deleteErr != nil {
		h.Warnings = append(h.Warnings, fmt.Sprintf("cannot delete the probe's topic %s (%s): a later probe deletes it",
			p.topic.name, p.shared.describeError(p.deleteErr)))
	}
	h.Probes = append(h.Probes, result)
}

func (r *probeRun) describeError(err error) string {
	if timedOut(err) {
		return fmt.Sprintf("no response within the probe's %v", r.timeout)
	}
	return contactFailure(err)
}

// cordoned reports whether the controller has rejected the topic because the broker takes no new replicas. Only the message
// distinguishes that from a fenced broker, in Kafka too.
func (p *brokerProbe) cordoned() bool {
	return errors.Is(p.err, kerr.InvalidReplicaAssignment) && strings.Contains(p.err.Error(), "cordoned")
}

const probePermissions = "the probe needs the permissions that `gregor acls add USER create,delete,read,write,describe-configs 'topic:" +
	probetopic.Prefix + "*'` and `gregor acls add USER read,delete 'group:" + probetopic.Prefix + "*'` grant"

// remedy returns what to do about the failure. The error decides if it is specific, and otherwise the step.
func (p *brokerProbe) remedy() string {
	switch err := p.err; {
	case p.fenced && p.step == StepConnect:
		return fmt.Sprintf("the broker is fenced; start it, or drain it and run `gregor cluster unregister %d` if it is retired", p.id)
	case isAny(err, errFenced, kerr.InvalidReplicaAssignment):
		return fmt.Sprintf("the broker runs, but the controller gives it no replicas; `gregor health --broker %s` shows why", p.address)
	case errors.Is(err, kerr.TopicDeletionDisabled):
		return "the probe needs delete.topic.enable=true on the controllers"
	case errors.Is(err, kerr.PolicyViolation):
		return "let the cluster's policy allow topics named " + probetopic.Prefix + "* with one replica and min.insync.replicas=1"
	case errors.Is(err, kerr.ThrottlingQuotaExceeded):
		return "raise the quotas of this user and client ID, or probe less often"
	case errors.Is(err, kerr.KafkaStorageError):
		return "a disk is full or has failed; `gregor log-dirs list` shows the disks"
	case isAny(err, errWrongRecord, errWrongOffset):
		return "check the broker's log for corruption, and any proxy at this address"
	}
	switch p.step {
	case StepConnect:
		return connectRemedy(p.err)
	case StepAuthenticate:
		return "another broker has accepted this client; compare the TLS and SASL settings and the users of this listener with those of the other brokers"
	case StepCreate, StepDelete:
		return "check that a majority of the voters is running, that this broker reaches the active controller, and that its metadata disk works"
	case StepProduce, StepFetch:
		if isAny(p.err, kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID) {
			return "check that the address in its advertised.listeners leads to this broker and to no other, and that its disks are writable"
		}
		return "check the broker's disks and its load"
	case StepFindCoordinator:
		return "__consumer_offsets does not exist or has offline partitions; start the brokers that are down, " +
			"and check that offsets.topic.replication.factor does not exceed the number of brokers"
	}
	return "check that the partitions of __consumer_offsets that this broker leads have min.insync.replicas replicas in sync, " +
		"and that their followers respond and have disk space"
}

func connectRemedy(err error) string {
	switch {
	case errors.As(err, new(*advertised.OtherClusterError)):
		return "correct the broker's advertised.listeners"
	case errors.As(err, new(*net.DNSError)):
		return "set the broker's advertised.listeners to a name that clients can resolve"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "check that the broker's certificate is valid for the advertised name, has not expired, and is signed by a CA in ssl.truststore.location"
	case neterr.Refused(err):
		return "start the broker, or correct its advertised.listeners"
	case timedOut(err):
		return "check that the broker's process is not frozen or overloaded, and that its advertised.listeners are reachable from this machine"
	}
	return "check that the broker is running and reaches the controllers, and that its advertised.listeners lead to a listener with this " +
		"client's security.protocol"
}
