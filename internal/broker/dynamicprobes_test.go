package broker

import (
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// probes returns the probes of TestDynamicKeys by key. The probe of a topic key also covers the broker key that is its default.
func probes() map[string]*probe {
	all := map[string]*probe{}
	for _, some := range []map[string]*probe{policyProbes(), appendProbes(), segmentProbes(), cleanerProbes(), replicationProbes(), groupProbes(), streamsProbes(), shareMembershipProbes(), shareDeliveryProbes(), networkProbes(), securityProbes(), telemetryProbes(), metricsProbes(), repairProbes(), deadLetterProbes(), remoteReadProbes(), tierManagerProbes(), tieredLogProbes(), registryProbes()} {
		maps.Copy(all, some)
	}
	return all
}

var probed = topic.Partition{Topic: "t"}

func (l *probeRun) create(name string, replicas []int32, configs ...string) {
	t := controller.NewTopic{Name: name, Partitions: 1, ReplicationFactor: 1, Configs: map[string]*string{}}
	if replicas != nil {
		t.Partitions, t.ReplicationFactor, t.Assignments = -1, -1, []controller.Assignment{{Brokers: replicas}}
	}
	for _, pair := range configs {
		key, value, _ := strings.Cut(pair, "=")
		t.Configs[key] = &value
	}
	created, err := l.controller.CreateTopics(l.Context(), []controller.NewTopic{t}, false)
	l.Must(err)
	l.Must(created[0].Err)
	synctest.Wait()
}

func (l *probeRun) wire() *wireClient {
	if l.conn == nil {
		l.conn = l.dial(nil)
	}
	return l.conn
}

func (l *probeRun) tLog() *commitlog.Log { return l.logs.Log(probed) }

// send produces a batch to t and returns the error code. Timestamps are relative to now.
func (l *probeRun) send(o record.BuilderOptions, records ...record.Record) int16 {
	for i := range records {
		records[i].Timestamp += time.Now().UnixMilli()
	}
	return l.wire().produce("t", logtest.Batch(l.T, o, records...)).ErrorCode
}

// write produces count batches of about size bytes that compress moderately, all with the same key.
func (l *probeRun) write(count, size int) {
	var value []byte
	for i := 0; len(value) < size; i++ {
		value = fmt.Appendf(value, "%d ", i*i%1009*(i%7))
	}
	for range count {
		l.Must(kerr.ErrorForCode(l.send(record.BuilderOptions{}, record.Record{Key: []byte("k"), Value: value})))
	}
}

func (l *probeRun) stored() []byte { return l.wire().fetch("t", 0).RecordBatches }

func (l *probeRun) count() any { return len(values(l.T, l.stored())) }

// fileSizes returns the sizes of the files of t with a suffix.
func (l *probeRun) fileSizes(suffix string) (sizes []int64) {
	entries, err := l.Node(1).Disk.ReadDir(l.tLog().Dir())
	l.Must(err)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), suffix) {
			sizes = append(sizes, info.Size())
		}
	}
	return sizes
}

func appendProbes() map[string]*probe {
	size := func(l *probeRun) any { l.write(1, 50_000); return len(l.stored()) }
	code := func(o record.BuilderOptions, timestamp int64) func(*probeRun) any {
		return func(l *probeRun) any {
			return l.send(o, record.Record{Timestamp: timestamp, Value: make([]byte, 5000)})
		}
	}
	plain := record.BuilderOptions{}
	return map[string]*probe{
		"cleanup.policy":                  {value: "compact", scenario: code(plain, 0)},
		"compression.type":                {value: "gzip", scenario: size},
		"compression.gzip.level":          {value: "1", scenario: size, static: []string{"compression.type=gzip"}},
		"compression.lz4.level":           {value: "1", scenario: size, static: []string{"compression.type=lz4"}},
		"compression.zstd.level":          {value: "1", scenario: size, static: []string{"compression.type=zstd"}},
		"max.message.bytes":               {value: "1000", scenario: code(plain, 0)},
		"max.decompressed.message.bytes":  {value: "1000", scenario: code(record.BuilderOptions{Codec: record.Gzip}, 0)},
		"message.timestamp.after.max.ms":  {value: "1000", scenario: code(plain, 5000)},
		"message.timestamp.before.max.ms": {value: "1000", scenario: code(plain, -5000)},
		"message.timestamp.type":          {value: "LogAppendTime", scenario: code(plain, 24*time.Hour.Milliseconds())},
		"message.format.version":          {value: "0.10.2", scenario: size},
		"gregor.compressed.validation": {value: "header", static: []string{"log.message.timestamp.before.max.ms=1000"}, scenario: func(l *probeRun) any {
			return l.send(record.BuilderOptions{Codec: record.Gzip}, record.Record{}, record.Record{Offset: 1, Timestamp: -5000}) // the header does not show the old one
		}},
		"gregor.deletion.protection": {value: "true", scenario: func(l *probeRun) any {
			return call[*kmsg.DeleteTopicsResponse](l.wire(), 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, TimeoutMillis: 10_000}).Topics[0].ErrorCode
		}},
		"message.downconversion.enable": {value: "false", scenario: func(l *probeRun) any {
			l.write(1, 1)
			return call[*kmsg.FetchResponse](l.wire(), 1, fetchRequest("t", 0, 1000)).Topics[0].Partitions[0].ErrorCode
		}},
		"transaction.partition.verification.enable": {value: "false", scenario: func(l *probeRun) any {
			req := produceRequest("t", -1, logtest.Values(l.T, record.BuilderOptions{Producer: &record.Producer{ID: 7}, Transactional: true}, "v"))
			req.TransactionID = new("unknown")
			return call[*kmsg.ProduceResponse](l.wire(), 9, req).Topics[0].Partitions[0].ErrorCode
		}},
		"producer.id.expiration.ms": {value: "1000", static: []string{"producer.id.expiration.check.interval.ms=1000"}, scenario: func(l *probeRun) any {
			l.send(record.BuilderOptions{Producer: &record.Producer{ID: 7}}, record.Record{})
			time.Sleep(5 * time.Second)
			return l.tLog().NumProducers()
		}},
	}
}

func segmentProbes() map[string]*probe {
	// after writes a batch every second, and inspects the log shortly afterwards.
	after := func(count, size int, look func(*probeRun) any) func(*probeRun) any {
		return func(l *probeRun) any {
			for range count {
				l.write(1, size)
				time.Sleep(time.Second)
			}
			time.Sleep(3 * time.Second)
			return look(l)
		}
	}
	segments := func(l *probeRun) any { return l.tLog().NumSegments() }
	synced := func(l *probeRun) any { return l.tLog().SyncedEnd() }
	start := func(l *probeRun) any { return l.tLog().Offsets().LogStart }
	rolled := func(suffix string) func(*probeRun) any {
		return func(l *probeRun) any {
			l.Must(l.tLog().Roll())
			l.write(1, 1)
			synctest.Wait()
			return l.fileSizes(suffix)
		}
	}
	twoDirs := []string{"log.dirs=/a,/b"}
	return map[string]*probe{
		"flush.messages":         {value: "1", scenario: after(1, 1, synced)},
		"flush.ms":               {value: "1", scenario: after(1, 1, synced)},
		"index.interval.bytes":   {value: "1", scenario: after(3, 1, rolled(".index"))},
		"preallocate":            {value: "true", scenario: after(1, 1, rolled(".log")), static: []string{"log.segment.bytes=1048576"}},
		"internal.segment.bytes": {value: "1024", scenario: after(2, 600, segments)},
		"segment.bytes":          {value: "1048576", scenario: after(2, 600_000, segments)},
		"segment.index.bytes":    {value: "36", scenario: after(8, 5000, segments)},
		"segment.ms":             {value: "500", scenario: after(2, 1, segments)},
		"segment.jitter.ms":      {value: "5000", scenario: after(30, 1, segments), static: []string{"log.roll.ms=5000"}},
		"retention.bytes":        {value: "1", scenario: after(3, 1, start), static: []string{"log.roll.ms=500"}},
		"retention.ms":           {value: "1000", scenario: after(1, 1, start)},
		"file.delete.delay.ms":   {value: "0", scenario: after(1, 1, func(l *probeRun) any { return l.fileSizes(".deleted") }), static: []string{"log.retention.ms=1000"}},
		"gregor.restored.defaults": {
			value: "log.retention.ms=-1", scenario: after(1, 1, start), static: []string{"log.retention.ms=1000"},
		},
		"cordoned.log.dirs": {value: "/b", static: twoDirs, scenario: func(l *probeRun) any {
			l.create("u", nil)
			_, dir := l.logs.Place(topic.Partition{Topic: "u"})
			return dir
		}},
		"replica.alter.log.dirs.io.max.bytes.per.second": {value: "1000", static: twoDirs, scenario: after(5, 500_000, func(l *probeRun) any {
			l.Must(l.logs.Move(probed, "/b"))
			time.Sleep(5 * time.Second)
			_, dir := l.logs.Place(probed)
			return dir
		})},
	}
}

func cleanerProbes() map[string]*probe {
	compact := []string{"log.cleanup.policy=compact"}
	force := func(l *probeRun) *cleaner.Outcome {
		out, err := l.cleaner.CleanNow(l.Context(), probed, true)
		l.Must(err)
		return out
	}
	left := func(l *probeRun) any {
		time.Sleep(100 * time.Millisecond) // the cleaner has found nothing to do
		l.write(3, 100_000)
		l.Must(l.tLog().Roll())
		time.Sleep(5 * time.Second)
		return l.count()
	}
	utilization := func(l *probeRun) any {
		for i := range 100 {
			batch := make([]record.Record, 1000)
			for j := range batch {
				batch[j].Key = fmt.Append(nil, i, j)
			}
			l.send(record.BuilderOptions{}, batch...)
		}
		return force(l).Rounds
	}
	survivor := func(l *probeRun) any {
		for i := range int64(3) {
			l.send(record.BuilderOptions{}, record.Record{Key: []byte("k"), Timestamp: -i, Headers: []record.Header{
				{Key: "up", Value: []byte{7: byte(i)}}, {Key: "down", Value: []byte{7: byte(9 - i)}},
			}})
		}
		force(l)
		return values(l.T, l.stored())
	}
	return map[string]*probe{
		"min.cleanable.dirty.ratio":           {value: "1", static: compact, scenario: left},
		"min.compaction.lag.ms":               {value: "60000", static: compact, scenario: left},
		"log.cleaner.backoff.ms":              {value: "60000", static: compact, scenario: left},
		"log.cleaner.io.max.bytes.per.second": {value: "100", static: compact, scenario: left},
		"log.cleaner.dedupe.buffer.size":      {value: "1100000", static: compact, scenario: utilization},
		"log.cleaner.io.buffer.load.factor":   {value: "0.2", static: compact, scenario: utilization},
		"log.cleaner.threads":                 {value: "2", scenario: func(l *probeRun) any { return len(l.cleaner.Stats().Threads) }},
		"gregor.compaction.strategy":          {value: "timestamp", static: compact, scenario: survivor},
		"gregor.compaction.strategy.header": {
			value: "down", static: append(compact, "gregor.compaction.strategy=header", "gregor.compaction.strategy.header=up"), scenario: survivor,
		},
		"max.compaction.lag.ms": {value: "1000", static: compact, scenario: func(l *probeRun) any {
			for range 2 {
				l.write(3, 1)
				time.Sleep(3 * time.Second)
			}
			return l.count()
		}},
		"delete.retention.ms": {value: "0", static: compact, scenario: func(l *probeRun) any {
			l.send(record.BuilderOptions{}, record.Record{Key: []byte("deleted")})
			for range 2 {
				l.write(1, 1)
				force(l)
				time.Sleep(time.Second)
			}
			return l.count()
		}},
		"log.cleaner.io.buffer.size": {value: "4096", static: compact, scenario: func(l *probeRun) any {
			l.write(300, 1000)
			var operations atomic.Int64
			l.Node(1).Disk.SetHook(func(vfs.Op) error { operations.Add(1); return nil })
			force(l)
			return operations.Load() > 200
		}},
	}
}

func replicationProbes() map[string]*probe {
	leave := func(l *probeRun, id int) {
		l.Stop(id)
		time.Sleep(15 * time.Second)
	}
	isCopied := func(l *probeRun) any {
		l.write(10, 100_000)
		errs, err := l.controller.AlterReassignments(l.Context(), []controller.Reassignment{{Partition: probed, Replicas: []int32{1, 2}}}, true)
		l.Must(err)
		l.Must(errs[0])
		time.Sleep(5 * time.Second)
		return l.quorum.Image().Topic("t").Partitions[0].ISR
	}
	all := map[string]*probe{
		"min.insync.replicas": {value: "2", replicas: []int32{1, 2}, scenario: func(l *probeRun) any {
			leave(l, 2)
			return l.send(record.BuilderOptions{}, record.Record{})
		}},
		"unclean.leader.election.enable": {value: "true", replicas: []int32{2, 3}, scenario: func(l *probeRun) any {
			leave(l, 3)
			leave(l, 2)
			l.Start(3)
			time.Sleep(15 * time.Second)
			return l.quorum.Image().Topic("t").Partitions[0].Leader
		}},
		"gregor.internal.topics.manual": {value: "offsets.topic.replication.factor", replicas: []int32{1}, alone: true, scenario: func(l *probeRun) any {
			call[kmsg.Response](l.wire(), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
			l.Start(2)
			l.Start(3)
			time.Sleep(2 * time.Minute)
			return len(l.quorum.Image().Topic(topic.ConsumerOffsets).Partitions[0].Replicas)
		}},
		"gregor.internal.topics.unprotected": {value: topic.ConsumerOffsets, scenario: func(l *probeRun) any {
			call[kmsg.Response](l.wire(), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
			req := &kmsg.DeleteTopicsRequest{TopicNames: []string{topic.ConsumerOffsets}, TimeoutMillis: 5000}
			return call[*kmsg.DeleteTopicsResponse](l.wire(), 3, req).Topics[0].ErrorCode
		}},
		"num.replica.fetchers": {value: "2", replicas: []int32{1, 2}, more: "u", scenario: func(l *probeRun) any {
			time.Sleep(5 * time.Second)
			l.write(1, 1) // with acks=all
			return fmt.Sprint(l.server.Load().Connections(), l.quorum.Image().Topic("t").Partitions[0].ISR)
		}},
	}
	for _, side := range []string{"leader", "follower"} {
		rate, replicas, small := side+".replication.throttled.rate", side+".replication.throttled.replicas", "replica.fetch.max.bytes=1000"
		all[rate] = &probe{value: "1000", replicas: []int32{1}, static: []string{small}, topic: []string{replicas + "=*"}, scenario: isCopied}
		all[replicas] = &probe{value: "*", replicas: []int32{1}, static: []string{small, rate + "=1000"}, scenario: isCopied}
	}
	return all
}

func groupProbes() map[string]*probe {
	join := func(l *probeRun, member string) *kmsg.ConsumerGroupHeartbeatResponse {
		call[kmsg.Response](l.wire(), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		resp := call[*kmsg.ConsumerGroupHeartbeatResponse](l.wire(), 1, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: member, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		l.Must(kerr.ErrorForCode(resp.ErrorCode))
		return resp
	}
	epochOfSecond := func(l *probeRun) any { join(l, "a"); return join(l, "b").MemberEpoch }
	return map[string]*probe{
		"consumer.heartbeat.interval.ms":        {value: "6000", scenario: func(l *probeRun) any { return join(l, "a").HeartbeatIntervalMillis }},
		"consumer.assignment.interval.ms":       {value: "0", scenario: epochOfSecond},
		"group.consumer.assignment.interval.ms": {value: "0", scenario: epochOfSecond},
		"consumer.session.timeout.ms": {value: "60000", scenario: func(l *probeRun) any {
			join(l, "a")
			time.Sleep(50 * time.Second)
			return l.coordinators.Groups.Stats(l.Context()).Members
		}},
	}
}

func networkProbes() map[string]*probe {
	// servedAtOnce counts how many of 40 new connections get a response without a delay.
	servedAtOnce := func(l *probeRun) any {
		served := 0
		for range 40 {
			c, began := l.dial(nil), time.Now()
			l.Must(c.c.SetDeadline(began.Add(time.Millisecond)))
			if c.exchange(versions) == "0" {
				served++
			}
		}
		return served
	}
	return map[string]*probe{
		"max.connections":                  {value: "1", scenario: servedAtOnce},
		"max.connections.per.ip":           {value: "1", scenario: servedAtOnce},
		"max.connections.per.ip.overrides": {value: "clients:1", scenario: servedAtOnce},
		"max.connection.creation.rate":     {value: "1", scenario: servedAtOnce},
		"listeners":                        {value: "L://n1:9094"},
		"listener.security.protocol.map":   {value: "L:SSL"},
	}
}

func securityProbes() map[string]*probe {
	const prefix = "listener.name.l."
	connects := func(l *probeRun) any { return l.dial(l.clientTLS("c")).exchange(versions) }
	hosts := func(l *probeRun) any {
		c := l.dial(l.clientTLS("c"))
		c.exchange(versions)
		return c.c.(*tls.Conn).ConnectionState().PeerCertificates[0].DNSNames
	}
	leaf := certs.Leaf{Name: "node", Hosts: []string{"n1", "n2", "n3", "n4", "n5"}}
	otherCA := func(f *securedCluster) []byte {
		ca, err := certs.NewCA("other")
		f.Must(err)
		return ca.CertPEM()
	}
	inline := &probe{protocol: "SSL", scenario: hosts, values: func(f *securedCluster) []string {
		cert, key, err := f.ca.Issue(leaf)
		f.Must(err)
		return []string{prefix + "ssl.keystore.location=", prefix + "ssl.keystore.key=" + string(key), prefix + "ssl.keystore.certificate.chain=" + string(cert)}
	}}
	required := []string{"ssl.client.auth=required"}
	gssapi := []string{
		"sasl.enabled.mechanisms=GSSAPI", "sasl.kerberos.service.name=kafka",
		prefix + `gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required keyTab="keytab" principal="kafka/n1@R";`,
	}
	keytab := func(f *securedCluster) {
		file, err := (&leakCheck{securedCluster: f}).newKeytab().Marshal()
		f.Must(err)
		f.files.Store("keytab", file)
	}
	all := map[string]*probe{
		"ssl.keystore.key": inline, "ssl.keystore.certificate.chain": inline,
		"ssl.keystore.location": {value: "next", protocol: "SSL", prefix: prefix, scenario: hosts, files: func(f *securedCluster) { f.files.Store("next", f.issue(leaf)) }},
		"ssl.truststore.location": {
			value: "next", protocol: "SSL", prefix: prefix, static: required, scenario: connects, files: func(f *securedCluster) { f.files.Store("next", otherCA(f)) },
		},
		"ssl.truststore.certificates": {protocol: "SSL", static: required, scenario: connects, values: func(f *securedCluster) []string {
			return []string{prefix + "ssl.truststore.location=", prefix + "ssl.truststore.certificates=" + string(otherCA(f))}
		}},
		"sasl.jaas.config": {
			value: strings.ReplaceAll(plainEntry, "bob", "eve"), protocol: "SASL_PLAINTEXT", prefix: prefix + "plain.",
			scenario: func(l *probeRun) any { return l.dial(nil).exchange(byPlain, asBob) },
		},
		"sasl.enabled.mechanisms":                {value: "SCRAM-SHA-256", protocol: "SASL_PLAINTEXT"},
		"sasl.mechanism.inter.broker.protocol":   {value: "PLAIN", protocol: "SASL_PLAINTEXT"},
		"principal.builder.class":                {value: "com.example.Builder"},
		"sasl.kerberos.principal.to.local.rules": {value: "RULE:[1:$1]", protocol: "SASL_PLAINTEXT", static: gssapi, files: keytab},
		"ssl.key.password": {value: "wrong", badValue: true, protocol: "SSL", prefix: prefix, static: []string{"ssl.key.password=key-secret"}, files: func(f *securedCluster) {
			encrypted, err := os.ReadFile("../security/tlsconf/testdata/aes.pem")
			f.Must(err)
			f.files.Store("node", encrypted)
		}},
	}
	// A running listener rejects any change of these, or a value that does not open its present stores.
	for key, value := range map[string]string{
		"ssl.cipher.suites": "TLS_AES_128_GCM_SHA256", "ssl.client.auth": "required", "ssl.enabled.protocols": "TLSv1.3", "ssl.endpoint.identification.algorithm": "",
		"ssl.engine.factory.class": "a.B", "ssl.keymanager.algorithm": "PKIX", "ssl.protocol": "TLSv1.2", "ssl.provider": "SunJSSE",
		"ssl.secure.random.implementation": "DRBG", "ssl.trustmanager.algorithm": "SunX509",
	} {
		all[key] = &probe{value: value, protocol: "SSL", prefix: prefix}
	}
	for key, value := range map[string]string{
		"ssl.keystore.type": "JKS", "ssl.keystore.password": "p", "ssl.truststore.type": "JKS", "ssl.truststore.password": "p",
	} {
		all[key] = &probe{value: value, badValue: true, protocol: "SSL", prefix: prefix}
	}
	return all
}
