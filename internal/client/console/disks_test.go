package console

import (
	"context"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// The page and the command show each way in which the second of two log directories can fail.
func TestFailedLogDirectories(t *testing.T) {
	blockSyncs := func(files string) func(vfs.Op, <-chan struct{}) error {
		return func(op vfs.Op, ended <-chan struct{}) error {
			if op.Kind == vfs.OpSync && regexp.MustCompile(files).MatchString(op.Name) {
				<-ended
			}
			return nil
		}
	}
	failWrites := func(err error) func(vfs.Op, <-chan struct{}) error {
		return func(op vfs.Op, _ <-chan struct{}) error {
			if op.Kind == vfs.OpWrite {
				return err
			}
			return nil
		}
	}
	run := func(name string, want admin.DirStatus, cause string, fault func(op vfs.Op, ended <-chan struct{}) error) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := &fixture{T: t, cluster: gregortest.NewCluster(t, 1, gregortest.DataDir("/a,/b"))}
				f.brokers = admin.Brokers{Addresses: f.cluster.Addrs(), Dial: f.cluster.Dial}
				f.admin = admin.NewClient(f.client())
				f.open(func(*Options) {})
				f.createTopic("orders", 2, "flush.messages=1")
				f.page("disks").hides("Problem", "Warning")

				ended := make(chan struct{})
				defer close(ended)
				defer f.cluster.Node(1).Disk().SetHook(nil)
				f.cluster.Node(1).Disk().SetHook(func(op vfs.Op) error {
					if strings.HasPrefix(op.Name, "/b") {
						return fault(op, ended)
					}
					return nil
				})
				ctx, cancel := context.WithCancel(f.Context())
				defer cancel()
				for partition := range int32(2) {
					f.client(kgo.RecordPartitioner(kgo.ManualPartitioner())).Produce(ctx, &kgo.Record{Topic: "orders", Partition: partition}, nil)
				}
				time.Sleep(25 * time.Second)

				dirs, err := f.admin.ListLogDirs(f.Context())
				f.must(err)
				if dirs[0].Status != admin.DirOnline || dirs[1].Status != want || !strings.Contains(render.LogDirs(dirs), " "+string(want)+" ") {
					f.Fatalf("got %+v, want /b to be %s", dirs, want)
				}
				badge := diskView{LogDir: dirs[1]}.Badge()
				f.page("disks?page=1").shows("Broker 1 /b "+badge, cause).hides("/a " + badge)
				f.page("broker?id=1").shows("Broker 1 /b "+badge, cause)
				f.page("./").shows(cause)
			})
		})
	}
	run("I/O error", admin.DirOffline, syscall.EIO.Error(), failWrites(syscall.EIO))
	run("read-only", admin.DirOffline, syscall.EROFS.Error(), failWrites(syscall.EROFS))
	run("full", admin.DirFull, "the disk of log directory /b is full", failWrites(syscall.ENOSPC))
	run("stalled", admin.DirStalled, "the disk of log directory /b has stalled", blockSyncs(`\.log$|journal$`))
	run("slow", admin.DirSlow, "the disk of log directory /b is slow", blockSyncs("replication-offset"))
	run("removed, with open files", admin.DirUnknown, "check that the directory exists", func(op vfs.Op, _ <-chan struct{}) error {
		if op.Kind == vfs.OpSpace {
			return syscall.ENOENT
		}
		return nil
	})
}
