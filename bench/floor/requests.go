//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A partition is one file of batches.
type partition struct {
	id        uint32
	file      int
	size, end int64 // in bytes and in records
	followers []*conn
}

// A leader's frames to a follower have one of these in place of an API key. The partition's ID follows.
const (
	keyAppend = -1 // followed by a batch
	keyDelete = -2
)

// sendfileMin is the batch size from which sendfile is cheaper than a copy.
const sendfileMin = 32 << 10

func (n *node) handle(c *conn, frame []byte) {
	d := wire.NewDecoder(frame)
	switch key := d.Int16(); key {
	case keyAppend:
		id := uint32(d.Int32())
		if n.copies[id] == nil {
			n.copies[id] = n.create(id)
		}
		n.copies[id].append(d.Take(d.Len()))
		c.out = append(c.out, 0)
	case keyDelete:
		id := uint32(d.Int32())
		if p := n.copies[id]; p != nil {
			n.remove(p)
			delete(n.copies, id)
		}
	default:
		n.request(c, kmsg.Key(key), &d)
	}
}

func (n *node) request(c *conn, key kmsg.Key, d *wire.Decoder) {
	version, start := d.Int16(), len(c.out)
	c.out = append(append(c.out, 0, 0, 0, 0), d.Take(4)...) // the size and the correlation ID
	d.String(false)                                         // the client ID
	if key == kmsg.Produce {
		n.produce(c, d)
		return
	}
	resp := n.administer(key, version, d.Take(d.Len()))
	resp.SetVersion(version)
	if resp.IsFlexible() {
		c.out = append(c.out, 0)
	}
	c.out = resp.AppendTo(c.out)
	binary.BigEndian.PutUint32(c.out[start:], uint32(len(c.out)-start-4))
}

// produce serves Produce version 9 with one batch.
func (n *node) produce(c *conn, d *wire.Decoder) {
	d.SkipTags()
	d.String(true) // the transactional ID
	acks, _, topics := d.Int16(), d.Int32(), d.ArrayLen(true, 1)
	name, partitions, index, batch := d.String(true), d.ArrayLen(true, 1), d.Int32(), d.Bytes(true)
	if d.Bad() || topics != 1 || partitions != 1 || uint(index) >= uint(len(n.topics[string(name)])) {
		check(errors.New("a Produce request must have one batch, for a partition that this node leads"))
	}
	p := n.topics[string(name)][index]
	offset, position := p.end, p.size
	binary.BigEndian.PutUint64(batch, uint64(offset))
	p.append(batch)

	b := wire.AppendString(append(c.out, 0, 2), name, true)
	b = binary.BigEndian.AppendUint32(append(b, 2), uint32(index))
	b = binary.BigEndian.AppendUint64(append(b, 0, 0), uint64(offset))
	b = binary.BigEndian.AppendUint64(b, 1<<64-1) // no append time
	b = binary.BigEndian.AppendUint64(b, 0)       // the log start offset
	c.out = append(b, 1, 0, 0, 0, 0, 0, 0, 0, 0)  // no errors, throttle time or tags
	binary.BigEndian.PutUint32(c.out, uint32(len(c.out)-4))
	if acks == 1 {
		c.respond()
	}
	for _, f := range p.followers {
		f.forward(p, batch, position)
		if acks != 1 {
			c.needs = append(c.needs, need{f, f.sent})
		}
	}
}

// append checks a batch and writes it.
func (p *partition) append(batch []byte) {
	b := must(record.First(batch))
	check(b.Verify())
	write(p.file, batch)
	p.size, p.end = p.size+int64(len(batch)), b.NextOffset()
}

// forward sends a follower the batch at the given position of p's file.
func (c *conn) forward(p *partition, batch []byte, position int64) {
	c.sent++
	c.begin(keyAppend, p, len(batch))
	if len(batch) < sendfileMin {
		c.out = append(c.out, batch...)
		send(c.fd, c.out, 0)
		return
	}
	send(c.fd, c.out, unix.MSG_MORE)
	sendFile(c.fd, p.file, position, position+int64(len(batch)))
}

// begin replaces the output with the head of a frame to a follower.
func (c *conn) begin(key int16, p *partition, size int) {
	c.out = binary.BigEndian.AppendUint32(c.out[:0], uint32(6+size))
	c.out = binary.BigEndian.AppendUint16(c.out, uint16(key))
	c.out = binary.BigEndian.AppendUint32(c.out, p.id)
}

func (n *node) path(id uint32) string { return filepath.Join(n.dir, fmt.Sprint(id, ".log")) }

func (n *node) create(id uint32) *partition {
	return &partition{id: id, file: must(unix.Open(n.path(id), unix.O_CREAT|unix.O_EXCL|unix.O_RDWR, 0o644))}
}

func (n *node) remove(p *partition) {
	check(errors.Join(unix.Close(p.file), os.Remove(n.path(p.id))))
	for _, f := range p.followers {
		f.begin(keyDelete, p, 0)
		send(f.fd, f.out, 0)
	}
}

// administer serves the requests that a measurement needs before and after its load.
func (n *node) administer(key kmsg.Key, version int16, body []byte) kmsg.Response {
	switch key {
	case kmsg.ApiVersions:
		resp := &kmsg.ApiVersionsResponse{}
		for key, v := range map[kmsg.Key]int16{kmsg.Produce: 9, kmsg.Metadata: 9, kmsg.CreateTopics: 4, kmsg.DeleteTopics: 3} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MinVersion: v, MaxVersion: v})
		}
		return resp
	case kmsg.CreateTopics:
		req, resp := kmsg.CreateTopicsRequest{Version: version}, &kmsg.CreateTopicsResponse{}
		check(req.ReadFrom(body))
		for _, t := range req.Topics {
			n.createTopic(t)
			resp.Topics = append(resp.Topics, kmsg.CreateTopicsResponseTopic{Topic: t.Topic})
		}
		return resp
	case kmsg.DeleteTopics:
		req := kmsg.DeleteTopicsRequest{Version: version}
		check(req.ReadFrom(body))
		for _, name := range req.TopicNames {
			for _, p := range n.topics[name] {
				n.remove(p)
			}
			delete(n.topics, name)
		}
	case kmsg.Metadata:
	default:
		check(fmt.Errorf("%s is not served", key.Name()))
	}
	return key.Response()
}

func (n *node) createTopic(t kmsg.CreateTopicsRequestTopic) {
	for _, assigned := range t.ReplicaAssignment {
		n.lastID++
		p := n.create(n.lastID)
		for _, id := range assigned.Replicas {
			if int(id) != n.id {
				p.followers = append(p.followers, n.follower(id))
			}
		}
		n.topics[t.Topic] = append(n.topics[t.Topic], p)
	}
}
