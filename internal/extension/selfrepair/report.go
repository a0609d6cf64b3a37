package selfrepair

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// ReportInterval is how often a broker reports while self-repair is on.
	ReportInterval = 10 * time.Second

	// A Report has at most this many disks and replicas, which is about 120 KiB.
	disksMax    = 256
	replicasMax = 4096
)

// A Report tells the active controller how a broker's disks are used.
type Report struct {
	Disks    []Disk    // the online log directories
	Replicas []Replica // the largest ones
	Other    int64     // the average size of the replicas that are not listed
	OwnRate  bool      // server.properties sets follower.replication.throttled.rate
}

// A Disk is a log directory and the sizes of its volume, in bytes.
type Disk struct {
	ID          uuid.UUID
	Total, Free int64
	Logs        int64 // the replicas in the directory
}

// A Replica is the size of a log, in bytes.
type Replica struct {
	Topic     uuid.UUID
	Partition int32
	Size      int64
}

// Trim limits the size of a report. It keeps the largest replicas, and sets Other for the rest.
func (r *Report) Trim() {
	r.Disks = r.Disks[:min(len(r.Disks), disksMax)]
	if len(r.Replicas) <= replicasMax {
		return
	}
	slices.SortFunc(r.Replicas, func(a, b Replica) int { return cmp.Compare(b.Size, a.Size) })
	var sum int64
	for _, small := range r.Replicas[replicasMax:] {
		sum += small.Size
	}
	r.Other, r.Replicas = sum/int64(len(r.Replicas)-replicasMax), slices.Clone(r.Replicas[:replicasMax])
}

// A reportHeader precedes the disks and the replicas. All numbers are big-endian. Later releases may append further data.
type reportHeader struct {
	Disks, Replicas uint16
	Other           int64
	OwnRate         bool
}

// Encode returns the value of the tagged field for a report that was trimmed.
func (r *Report) Encode() (b []byte) {
	for _, part := range []any{reportHeader{uint16(len(r.Disks)), uint16(len(r.Replicas)), r.Other, r.OwnRate}, r.Disks, r.Replicas} {
		b, _ = binary.Append(b, binary.BigEndian, part) // fails only for types without a fixed size
	}
	return b
}

var errReport = errors.New("the disk report for self-repair is malformed")

// DecodeReport is the inverse of Encode.
func DecodeReport(b []byte) (*Report, error) {
	var h reportHeader
	in := bytes.NewReader(b)
	if binary.Read(in, binary.BigEndian, &h) != nil || h.Disks > disksMax || h.Replicas > replicasMax {
		return nil, errReport
	}
	r := &Report{Disks: make([]Disk, h.Disks), Replicas: make([]Replica, h.Replicas), Other: h.Other, OwnRate: h.OwnRate}
	if binary.Read(in, binary.BigEndian, r.Disks) != nil || binary.Read(in, binary.BigEndian, r.Replicas) != nil {
		return nil, errReport
	}
	return r, nil
}
