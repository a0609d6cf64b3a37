//go:build linux

// Command backup measures gregor backup against a consumer that writes to a file, and its restore against cp.
//
//	go -C bench run ./backup -gregor ../gregor -mb 1000
//
// Every copy includes its sync. The command needs twice the size on the disk of TMPDIR.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const recordSize = 1000

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

// A result describes a process that has ended.
type result struct {
	output    []byte
	wall, cpu time.Duration
	peakMiB   int64
}

func (r result) String() string {
	return fmt.Sprintf("%.2f s, %.2f s of CPU, %d MiB", r.wall.Seconds(), r.cpu.Seconds(), r.peakMiB)
}

func run(name string, args ...string) result {
	cmd, began := exec.Command(name, args...), time.Now()
	cmd.Stderr = os.Stderr
	output, state := must(cmd.Output()), cmd.ProcessState
	return result{output, time.Since(began), state.UserTime() + state.SystemTime(), int64(state.SysUsage().(*syscall.Rusage).Maxrss) >> 10}
}

func main() {
	gregor, megabytes := flag.String("gregor", "gregor", "the binary"), flag.Int("mb", 100, "size of the topic")
	role, address := flag.String("role", "", "internal: produce or consume"), flag.String("broker", "", "internal")
	count := flag.Int("records", 0, "internal")
	backups := flag.Int("backups", 0, "measure the objects and memory after this number of small backups instead")
	flag.Parse()
	if *backups > 0 {
		measureGrowth(*gregor, *backups)
		return
	}
	switch *role {
	case "produce":
		produce(*address, *count)
	case "consume":
		consume(*address, *count, flag.Arg(0))
	default:
		measure(*gregor, *megabytes*1e6/recordSize)
	}
}

func serve(gregor, data string) (broker *exec.Cmd, address string) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	address = listener.Addr().String()
	listener.Close()
	broker = exec.Command(gregor, "serve", "--data", data, "--listen", address)
	must(0, broker.Start())
	for exec.Command(gregor, "topics", "list", "-b", address).Run() != nil {
		must(0, broker.Process.Signal(syscall.Signal(0)))
		time.Sleep(100 * time.Millisecond)
	}
	return broker, address
}

// measureGrowth spreads 500 small records for each of 1,000 partitions over a number of backups, of which it keeps two.
func measureGrowth(gregor string, backups int) {
	const partitions, records = 1000, 500
	dir := must(os.MkdirTemp("", "gregor-backup"))
	defer os.RemoveAll(dir)
	broker, address := serve(gregor, filepath.Join(dir, "data"))
	defer broker.Process.Kill()
	run(gregor, "topics", "create", "events", "-p", fmt.Sprint(partitions), "-b", address)
	client := must(kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer client.Close()
	url, last := filepath.Join(dir, "backups"), result{}
	for range backups {
		for range records / backups {
			var round []*kgo.Record
			for p := range int32(partitions) {
				round = append(round, &kgo.Record{Topic: "events", Partition: p, Value: []byte("x")})
			}
			must(0, client.ProduceSync(context.Background(), round...).FirstErr())
		}
		last = run(gregor, "backup", "create", url, "-b", address)
		run(gregor, "backup", "prune", url, "--keep", "2")
	}
	fmt.Printf("backup %d: %v; %d objects\n", backups, last, len(must(filepath.Glob(filepath.Join(url, "data/*/*/*.log")))))
}

// measure runs the clients as processes, because a child's peak memory includes that of its parent.
func measure(gregor string, records int) {
	dir := must(os.MkdirTemp("", "gregor-backup"))
	defer os.RemoveAll(dir)
	in := func(name string) string { return filepath.Join(dir, name) }
	broker, address := serve(gregor, in("data"))
	defer broker.Process.Kill()
	client := func(role string, count int) result {
		return run(must(os.Executable()), "-role", role, "-broker", address, "-records", fmt.Sprint(count), in("file"))
	}
	run(gregor, "topics", "create", "events", "-p", "4", "-b", address)
	client("produce", records)
	run("sync", "-f", dir)

	consumer := client("consume", records)
	os.Remove(in("file"))
	first := run(gregor, "backup", "create", in("backups"), "-b", address)
	fmt.Printf("consumer: %v\nbackup:   %v; %.2fx\n", consumer, first, consumer.wall.Seconds()/first.wall.Seconds())

	client("produce", records/100)
	var second struct{ Bytes, WrittenBytes float64 }
	must(0, json.Unmarshal(run(gregor, "backup", "create", in("backups"), "-b", address, "-o", "json").output, &second))
	fmt.Printf("a second backup after 1%% more data: %.2f%% of the bytes\n", 100*second.WrittenBytes/second.Bytes)

	broker.Process.Kill()
	broker.Wait()
	os.RemoveAll(in("data"))
	copied := run("sh", "-c", `cp -r --reflink=never "$0" "$1" && find "$1" -type f -exec sync {} +`, in("backups"), in("copy"))
	os.RemoveAll(in("copy"))
	restored := run(gregor, "backup", "restore", in("backups"), "--data", in("restored"))
	fmt.Printf("cp:       %v\nrestore:  %v; %.2fx\n", copied, restored, copied.wall.Seconds()/restored.wall.Seconds())
}

func produce(address string, count int) {
	client := must(kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("events"), kgo.ProducerBatchCompression(kgo.NoCompression())))
	defer client.Close()
	value := make([]byte, recordSize)
	for range count {
		client.Produce(context.Background(), kgo.SliceRecord(value), func(_ *kgo.Record, err error) { must(0, err) })
	}
	must(0, client.Flush(context.Background()))
}

func consume(address string, count int, path string) {
	client, file := must(kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("events"))), must(os.Create(path))
	defer client.Close()
	out := bufio.NewWriterSize(file, 1<<20)
	for count > 0 {
		client.PollFetches(context.Background()).EachRecord(func(r *kgo.Record) {
			must(out.Write(r.Value))
			count--
		})
	}
	must(0, out.Flush())
	must(0, file.Sync())
}
