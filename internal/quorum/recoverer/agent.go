package recoverer

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
)

// A Host is the node that an Agent runs in. Its methods are called concurrently.
type Host interface {
	// Log returns the options with which the node opens its metadata log. The cluster ID of a new node is empty.
	Log() metalog.Options
	// Describe fills in the fields that do not come from the metadata log.
	Describe(*Report)
	// Controllers returns the addresses of the controllers, or nil unless the node has joined the quorum.
	Controllers() []string
	// Dial connects to another node with this node's credentials.
	Dial(context.Context, Peer) (net.Conn, error)
	// PauseWrites makes the node propose no metadata for the given time, and waits for earlier proposals. 0 ends a
	// pause.
	PauseWrites(context.Context, time.Duration) error
	// Restart makes the node stop storing metadata at once, and restart after its current responses.
	Restart()
}

// An Agent is one node's part in a recovery. Its methods may be called concurrently.
type Agent struct {
	host         Host
	listeners    Listeners
	electionTime time.Duration
	key          string // see verify

	coordinating chan struct{} // holds a token during a Request
	storing      chan struct{} // holds a token while an Order is stored
	notices      *noticeTable
}

// Listeners names the listeners through which a node connects to others.
type Listeners struct {
	Broker     string // inter.broker.listener.name
	Controller string // the first of controller.listener.names
}

// NewAgent returns the Agent of a node. electionTime is how long a running majority of the voters may take to elect a
// leader.
func NewAgent(host Host, listeners Listeners, electionTime time.Duration) *Agent {
	return &Agent{
		host:         host,
		listeners:    listeners,
		electionTime: electionTime,
		key:          rand.Text(),
		coordinating: make(chan struct{}, 1),
		storing:      make(chan struct{}, 1),
		notices:      &noticeTable{byNode: map[int32]notice{}},
	}
}

// A Peer is a listener of another node.
type Peer struct {
	ID         int32  `json:"id"` // -1 if unknown
	Address    string `json:"address"`
	Controller bool   `json:"controller"`
}

// A Report is a node's response to a survey.
type Report struct {
	recoveryplan.Node
	ClusterID string            `json:"clusterId"`
	History   string            `json:"history"`
	Log       metalog.Extent    `json:"log"`
	Self      metalog.VoterInfo `json:"self"`
	Voters    []int32           `json:"voters"`
	Peers     []Peer            `json:"peers"`

	UsedEpoch      int32 `json:"usedEpoch"`  // the highest quorum, leader or partition epoch
	HeardEpoch     int32 `json:"heardEpoch"` // the newest quorum epoch, even if the log has no batch of it
	NextProducerID int64 `json:"nextProducerId"`
	Leads          bool  `json:"leads,omitempty"` // its own metadata makes it the leader of a partition

	controllerAddress string // where the coordinator reaches this node's controller listener

	via *Peer  // nil for the coordinator itself
	key string // of a controller, if it has revealed one
}

// A nodeRequest is a request of the coordinator, or a notice. Without any field, it requests a Report.
type nodeRequest struct {
	Copy   bool    `json:"copy,omitempty"`
	Order  *Order  `json:"order,omitempty"`
	Notice *notice `json:"notice,omitempty"`

	Pause *time.Duration `json:"pause,omitempty"` // for Host.PauseWrites

	KeyOnly    bool     `json:"keyOnly,omitempty"`
	Signatures [][]byte `json:"signatures,omitempty"`
}

type nodeResponse struct {
	Report Report `json:"report"`
	Copy   []byte `json:"copy,omitempty"`
	Key    string `json:"key,omitempty"`

	Controllers []string `json:"controllers,omitempty"` // in response to a notice
}

// errRestarting is compared by its text on other nodes.
const errRestarting = recoveryplan.RejectedError("the node is restarting to complete a recovery")

// Serve handles the body of a request with the key RecoverKey or RecoverNodeKey, which the caller has authorized.
// maybeClient means that nothing tells the sender from a client. Such a sender gets no key, and needs a signature to
// copy or replace the metadata.
func (a *Agent) Serve(ctx context.Context, key int16, body []byte, maybeClient bool) (any, error) {
	if key == extension.RecoverKey {
		var r recoveryplan.Request
		if err := json.Unmarshal(body, &r); err != nil {
			return nil, err
		}
		return a.Recover(ctx, r, "gregor cluster recover")
	}
	var r nodeRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	if r.Notice != nil {
		return a.receive(*r.Notice, len(body), maybeClient)
	}
	if maybeClient {
		return a.serveUntrusted(ctx, r)
	}
	if r.KeyOnly {
		return nodeResponse{Key: a.key}, nil
	}
	resp, err := a.serveNode(ctx, r)
	resp.Key = resp.Report.key
	return resp, err
}

// serveUntrusted serves a sender that may be a client. It gets a Report without a signature, but not the log, which
// holds credentials.
func (a *Agent) serveUntrusted(ctx context.Context, r nodeRequest) (resp nodeResponse, err error) {
	switch {
	case r.KeyOnly:
		err = errors.New("only a controller listener serves the key for a recovery")
	case r.Pause != nil:
		err = errors.New("only a controller listener can pause the quorum")
	case r.Copy || r.Order != nil:
		err = a.verify(ctx, &r)
	}
	if err != nil {
		return resp, err
	}
	return a.serveNode(ctx, r)
}

func (a *Agent) serveNode(ctx context.Context, r nodeRequest) (resp nodeResponse, err error) {
	if r.Pause != nil {
		return resp, a.host.PauseWrites(ctx, min(*r.Pause, pauseMax))
	}
	if r.Order != nil {
		return resp, a.accept(r.Order)
	}
	o := a.host.Log()
	// The log is about to be replaced, so a plan must not be based on it.
	if HasOrder(o) {
		return resp, errRestarting
	}
	c, err := a.ReadCopy()
	if err != nil {
		return resp, err
	}
	resp.Report = a.report(o, c)
	if r.Copy {
		resp.Copy, err = c.Encode(o.Now().UnixMilli())
	}
	return resp, err
}

// ReadCopy reads this node's metadata log. It retries, because the node may be replacing segments with a snapshot.
func (a *Agent) ReadCopy() (c *metalog.Copy, err error) {
	for range 3 {
		c, err = metalog.ReadCopy(a.host.Log())
		if err == nil {
			break
		}
	}
	return c, err
}

func (a *Agent) report(o metalog.Options, c *metalog.Copy) Report {
	r := Report{
		ID:             o.NodeID,
		Leader:         metalog.NoNode,
		Epoch:          c.End.Epoch,
		EndOffset:      c.End.Offset,
		Topics:         c.Image.NumTopics(),
		ClusterID:      o.ClusterID,
		History:        lineage.Of(c.Image).ID,
		Log:            c.Extent,
		Voters:         o.Voters,
		NextProducerID: c.Image.NextProducerID,
	}
	r.Self.Identity = metalog.Identity{NodeID: o.NodeID, DirectoryID: o.DirectoryID}
	r.Leads = c.Image.ReplicaCounts(o.NodeID).Leaders > 0
	a.host.Describe(&r)
	if r.Controller {
		r.key = a.key
	}
	r.UsedEpoch = max(r.UsedEpoch, c.End.Epoch, highestEpoch(c.Image))
	r.HeardEpoch = c.Epoch
	if c.Voters != nil { // the voters in the log override the configured ones
		r.Voters = nil
	}
	for _, v := range c.Voters {
		r.Voters = append(r.Voters, v.NodeID)
		r.Peers = append(r.Peers, Peer{ID: v.NodeID, Address: v.AddressFor(a.listeners.Controller), Controller: true})
	}
	for _, b := range c.Image.Brokers() {
		r.Peers = append(r.Peers, a.listenersOf(b)...)
	}
	// Restored metadata may not list a node that has stopped with newer metadata. Only its notice reveals it.
	for _, n := range a.notices.list() {
		r.Peers = append(r.Peers, n.From)
	}
	if !o.Mode.Clustered() { // the directory may be a copy from a cluster that is still running
		r.Peers = nil
	}
	return r
}

// listenersOf returns a broker's inter-broker listener, or all its listeners, because a controller may not know the
// name.
func (a *Agent) listenersOf(b *metadata.Broker) (all []Peer) {
	for _, e := range b.Endpoints {
		p := Peer{ID: b.ID, Address: net.JoinHostPort(e.Host, fmt.Sprint(e.Port))}
		if e.Name == a.listeners.Broker {
			return []Peer{p}
		}
		all = append(all, p)
	}
	return all
}

// accept validates and stores an Order, and restarts the node.
func (a *Agent) accept(order *Order) error {
	a.storing <- struct{}{}
	defer func() { <-a.storing }()
	o := a.host.Log()
	// A new node has no cluster ID yet, and accepts any.
	otherCluster := o.ClusterID != "" && order.ClusterID != o.ClusterID
	wrongCluster := order.ClusterID == "" || otherCluster
	if order.Node != o.NodeID || wrongCluster {
		return fmt.Errorf("the recovery is for node %d of cluster %s, but this is node %d of cluster %s",
			order.Node, order.ClusterID, o.NodeID, o.ClusterID)
	}
	done, err := a.checkOrder(order)
	if done || err != nil {
		return err
	}
	// The Order is stored before the restart, which applies it while the log is closed.
	if err := order.Store(o); err != nil {
		return err
	}
	a.host.Restart()
	return nil
}

// checkOrder rejects an Order that is stale. done reports that the node already has its snapshot.
func (a *Agent) checkOrder(order *Order) (done bool, err error) {
	if order.Snapshot == nil {
		// Only a stopped node has metadata that the quorum lacks, so no other node needs to drop its log. A stored
		// Order is not overwritten, because it may have a snapshot.
		var r Report
		a.host.Describe(&r)
		return r.State != recoveryplan.Stopped || HasOrder(a.host.Log()), nil
	}
	next, err := metalog.DecodeCopy(order.Snapshot, order.ClusterID)
	if err != nil {
		return false, err
	}
	own, err := a.ReadCopy()
	switch {
	case err != nil:
		return false, err
	case own.End.Epoch < next.End.Epoch: // the usual case: the snapshot's epoch is above all that the survey found
		return false, nil
	case own.Includes(&next.Extent): // the coordinator has repeated the Order, and the log may have grown since
		return true, nil
	}
	return false, errors.New("another recovery has reached this node since the survey")
}
