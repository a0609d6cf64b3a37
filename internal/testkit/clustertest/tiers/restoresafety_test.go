package tiers

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const archiveSettings = quickTiering + "gregor.tier=file:///tier "

// archiveBucket opens the tier with the given further settings.
func archiveBucket(c *harness.TestCluster, settings string) *restore.Bucket {
	c.Helper()
	tier := tierOf(c, archiveSettings+settings)
	storage, closeTier, err := tiering.Open(c.Context(), tier, broker.Env{TierFS: c.TierFS})
	c.Must(err)
	c.Cleanup(closeTier)
	return &restore.Bucket{Config: tier, Storage: storage}
}

// restoreArchive restores the tier to one node, whose disk is o.FS if that is set.
func restoreArchive(c *harness.TestCluster, settings string, o restore.Options) (*restore.Report, error) {
	o.Source, o.FS, o.Dir, o.Brokers = *archiveBucket(c, settings), cmp.Or[vfs.FS](o.FS, vfs.NewMem()), "/restored", []int32{1}
	o.Random, o.Now = random.Host("restore"), time.Now
	return restore.Run(c.Context(), o)
}

// resumeArchive takes the tier over and starts node 1 with the given further settings.
func resumeArchive(c *harness.TestCluster, settings string, o restore.Options) *restore.Report {
	c.Helper()
	disk := vfs.NewMem()
	o.FS = disk
	report, err := restoreArchive(c, settings, o)
	c.Must(err)
	c.Node(1).Disk = disk.CrashClone(nil)
	startArchive(c, settings+" log.dirs=/restored")
	return report
}

func startArchive(c *harness.TestCluster, settings string) {
	c.Configure(strings.Fields(archiveSettings+harness.Standalone+" "+settings), 1)
	c.Start(1)
	time.Sleep(10 * time.Second)
}

// archiveFiles lists the objects whose keys contain text.
func archiveFiles(c *harness.TestCluster, text string) []string {
	return slices.DeleteFunc(filesUnder(c, c.TierFS, "/tier"), func(name string) bool { return !strings.Contains(filepath.ToSlash(name), text) })
}

func removeArchiveFiles(c *harness.TestCluster, text string) {
	for _, name := range archiveFiles(c, text) {
		c.Must(c.TierFS.Remove(name))
	}
}

func wantMention(c *harness.TestCluster, what string, got any, text string) {
	c.Helper()
	if !strings.Contains(fmt.Sprint(got), text) {
		c.Errorf("%s: got %v, want %q in it", what, got, text)
	}
}

func TestRestoreKeepsTheRetentionOfTheSource(t *testing.T) {
	t.Parallel()
	const lasting = "log.retention.hours=2400 offsets.retention.minutes=2147483647"
	for name, test := range map[string]struct {
		source, warning string
		before, after   func(*harness.TestCluster) // the shutdown
	}{
		"unlimited":  {source: "log.retention.ms=-1"},
		"static":     {source: lasting},
		"no cleanup": {source: "log.cleanup.policy="},
		"per broker": {before: func(c *harness.TestCluster) {
			c.SetConfig(kmsg.ConfigResourceTypeBroker, "1", "log.retention.ms", "-1")
		}},
		"earlier release": {source: lasting, warning: "lacks the settings", after: func(c *harness.TestCluster) { removeArchiveFiles(c, "/settings-") }},
		"older copy": {warning: "instead of 3600000", before: func(c *harness.TestCluster) {
			for _, limit := range []string{"3600000", "-1"} {
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", limit)
				time.Sleep(5 * time.Second)
			}
		}, after: func(c *harness.TestCluster) {
			for _, name := range archiveFiles(c, "/metadata/")[2:] {
				c.Must(vfs.WriteFileAtomic(c.TierFS, name, []byte("garbage")))
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 1, archiveSettings+test.source)
				fillTier(c, 1)
				if test.before != nil {
					test.before(c)
				}
				c.Stop(1)
				if test.after != nil {
					test.after(c)
				}
				time.Sleep(30 * 24 * time.Hour)
				report := resumeArchive(c, "log.retention.bytes=1 offsets.retention.minutes=1 offsets.retention.check.interval.ms=10000", restore.Options{})
				c.Want("expiring", report.Expiring, "[]")
				wantMention(c, "warnings", report.Warnings, test.warning)
				time.Sleep(2 * time.Minute)
				wantResumed(c, 1, "c", "a", "b", "c")
			})
		})
	}
}

func TestRestoreShowsWhatExpires(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, archiveSettings)
		c.SetConfig(kmsg.ConfigResourceTypeBroker, "1", "log.retention.ms", "1000000000")
		fillTier(c, 1, 2)
		c.Stop(1, 2, 3)
		time.Sleep(30 * 24 * time.Hour)
		report, err := restoreArchive(c, "", restore.Options{DryRun: true, KeepAll: true})
		c.Must(err)
		c.Want("expiring with --keep-all", report.Expiring, "[]")

		report = resumeArchive(c, "log.retention.ms=-1", restore.Options{})
		wantMention(c, "warnings", report.Warnings, "different values of log.retention.ms")
		wantMention(c, "expiring", report.Expiring, "{t 0 0 1 ")
		wantMention(c, "expiring", report.Expiring, "retention.ms=1000000000")
		time.Sleep(2 * time.Minute)
		c.WantValues("t", "a", "b") // a longer retention of the new broker applies
		c.Stop(1)
		startArchive(c, "log.dirs=/restored")
		time.Sleep(2 * time.Minute)
		c.Want("objects", archiveFiles(c, "/t-"), "[]")
	})
}

// rotationKeys creates the key pairs a and b. The result returns the settings for some of them, of which the first is active.
func rotationKeys(t *testing.T) func(ids ...string) string {
	dir := t.TempDir()
	for _, id := range []string{"a", "b"} {
		key, err := rsa.GenerateKey(rand.Reader, 1536)
		if err != nil {
			t.Fatal(err)
		}
		private, privateErr := x509.MarshalPKCS8PrivateKey(key)
		public, publicErr := x509.MarshalPKIXPublicKey(&key.PublicKey)
		err = errors.Join(privateErr, publicErr,
			os.WriteFile(filepath.Join(dir, id+".key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600),
			os.WriteFile(filepath.Join(dir, id+".pub"), pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	return func(ids ...string) string {
		const p = " rsm.config.encryption."
		settings := p + "enabled=true" + p + "key.pair.id=" + ids[0] + p + "key.pairs=" + strings.Join(ids, ",")
		for _, id := range ids {
			settings += fmt.Sprintf("%[1]s.public.key.file=%[2]s.pub%[1]s.private.key.file=%[2]s.key", p+"key.pairs."+id, filepath.Join(dir, id))
		}
		return settings
	}
}

func TestRestoreAfterKeyRotation(t *testing.T) {
	t.Parallel()
	keys := rotationKeys(t)
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, archiveSettings)
		wantKeys := func(want string) {
			t.Helper()
			uses, err := check.Keys(t.Context(), archiveBucket(c, "").Storage)
			c.Must(err)
			got := ""
			for _, use := range uses {
				got += fmt.Sprintf("[%q %v %v]", use.ID, use.Segments > 0, use.Backups > 0)
			}
			c.Want("keys with their use by segments and backups", got, want)
		}
		fillTier(c, 1)
		c.Stop(1)
		startArchive(c, keys("a"))
		wantResumed(c, 1, "c", "a", "b", "c")
		wantKeys(`["" true false]["a" true true]`)
		c.Stop(1)
		unused, err := check.Keys(t.Context(), archiveBucket(c, keys("b", "a")).Storage)
		c.Must(err)
		c.Want("the new key before its first use", unused[2], check.KeyUse{ID: "b", Configured: true, Active: true})
		startArchive(c, keys("b", "a"))
		wantResumed(c, 1, "end", "a", "b", "c", "end")
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 3, -1)
		_, err = kadm.NewClient(c.Client()).DeleteRecords(t.Context(), offsets)
		c.Must(err)
		time.Sleep(time.Minute)
		wantKeys(`["b" true true]`)
		c.Stop(1)

		before := archiveFiles(c, "")
		_, err = restoreArchive(c, "", restore.Options{})
		wantMention(c, "without keys", err, "no private key")
		_, err = restoreArchive(c, keys("b"), restore.Options{Target: archiveBucket(c, "gregor.tier=file:///copy")})
		wantMention(c, "copy to a plain tier", err, "would write plain text")
		c.Want("objects", slices.Concat(archiveFiles(c, ""), filesUnder(t, c.TierFS, "/copy")), before)

		report := resumeArchive(c, keys("b"), restore.Options{})
		c.Want("groups and warnings", fmt.Sprint(report.Groups, report.Warnings), "1 []")
		c.Want("values", harness.ValuesOf(c.ReadCommitted(kgo.ConsumeTopics("t"))), "[end]")
		c.Stop(1)
		startArchive(c, "log.dirs=/restored")
		c.Produce("t", "secret")
		time.Sleep(time.Minute)
		wantKeys(`["b" true true]`)
	})
}

// The bucket gets the uploads of two histories, as under a release that does not notice a rollback.
func TestRestoreDoesNotMixHistories(t *testing.T) {
	t.Parallel()
	for _, restarts := range []int{0, 2} { // the discarded records have the same leader epoch, or a higher one
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 1, archiveSettings)
			fillTier(c, 1)
			c.Stop(1)
			objects := func(text string) map[string][]byte {
				all := map[string][]byte{}
				for _, name := range archiveFiles(c, text) {
					var err error
					all[name], err = vfs.ReadFile(c.TierFS, name, 1<<20)
					c.Must(err)
				}
				return all
			}
			put := func(all map[string][]byte) {
				for name, data := range all {
					c.Must(errors.Join(vfs.MkdirAll(c.TierFS, filepath.Dir(name), 0o755), vfs.WriteFileAtomic(c.TierFS, name, data)))
				}
			}
			disk, tier := c.Node(1).Disk.CrashClone(nil), objects("")
			for range restarts {
				c.Start(1)
				c.Stop(1)
			}
			c.Start(1)
			wantResumed(c, 1, "x", "a", "b", "x")
			wantResumed(c, 1, "y", "a", "b", "x", "y")
			c.Stop(1)
			discarded, rollback := objects("/t-"), time.Now()
			removeArchiveFiles(c, "")
			put(tier)
			c.Node(1).Disk = disk
			c.Start(1)
			wantResumed(c, 1, "c", "a", "b", "c")
			c.Stop(1)
			put(discarded)

			checked, err := check.Bucket(t.Context(), archiveBucket(c, "").Storage, nil, check.Options{})
			c.Must(err)
			c.Want("segments that the check reports", checked.Damaged(), 2)
			earlier, err := restoreArchive(c, "", restore.Options{DryRun: true, UploadedBefore: rollback})
			c.Must(err)
			c.Want("end of the earlier history", earlier.Partitions[0].End, 4)
			wantMention(c, "warnings", resumeArchive(c, "", restore.Options{}).Warnings, "different records at offset 2")
			time.Sleep(12 * time.Minute)
			wantResumed(c, 1, "d", "a", "b", "c", "d")
			for name := range discarded {
				wantMention(c, "objects", archiveFiles(c, "/t-"), name)
			}
		})
	}
}

func TestCheckAndRestoreReportMissingEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, archiveSettings)
		fillTier(c, 1)
		wantResumed(c, 1, "c", "a", "b", "c")
		wantResumed(c, 1, "d", "a", "b", "c", "d")
		c.Stop(1)
		for _, step := range [][2]string{{"nothing", "[]"}, {"3-", "offsets 3-3 of t-0"}, {"0-", "offsets 0-1 of t-0"}, {"2-", "offsets 0-3 of t-0"}} {
			removeArchiveFiles(c, "/0/0000000000000000000"+step[0])
			checked, err := check.Bucket(t.Context(), archiveBucket(c, "").Storage, nil, check.Options{})
			c.Must(err)
			wantMention(c, "findings", checked.Findings, step[1])
		}
		report, err := restoreArchive(c, "", restore.Options{DryRun: true})
		c.Must(err)
		wantMention(c, "missing", report.Missing, "{t 0 0 3 missing or corrupt")
	})
}

func TestRestoreTakesOverRunningClusterOnlyByForce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, archiveSettings)
		fillTier(c, 1)
		_, err := restoreArchive(c, "", restore.Options{})
		wantMention(c, "takeover", err, "--force")
		wantResumed(c, 1, "c", "a", "b", "c")
		_, err = restoreArchive(c, "", restore.Options{Force: true})
		c.Must(err)
		before := archiveFiles(c, "/t-")
		c.Produce("t", "late")
		time.Sleep(time.Minute)
		c.Want("objects", archiveFiles(c, "/t-"), before)
	})
}

func TestRestoredClusterProtectsItsInternalTopics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, archiveSettings)
		c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.internal.topics.unprotected", "__remote_log_metadata")
		fillTier(c, 1, 2)
		c.Stop(1, 2, 3)
		wantMention(c, "warnings", resumeArchive(c, "", restore.Options{}).Warnings, "protects its internal topics")
		_, err := c.Operator(1).DeleteTopics(c.Context(), "__remote_log_metadata")
		wantMention(c, "deletion", err, "gregor.internal.topics.unprotected")
	})
}

func TestRestoreDistrustsBackupFromBeforeACrash(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, archiveSettings)
		fillTier(c, 1, 2)
		c.TierFS = c.TierFS.(*vfs.Mem).Kill() // so that no shutdown is recorded
		c.Kill(1, 2, 3)
		c.Start(1, 2, 3)
		time.Sleep(20 * time.Second) // too short for a backup
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		c.Stop(1, 2, 3)
		time.Sleep(30 * 24 * time.Hour)
		report, err := restoreArchive(c, "", restore.Options{DryRun: true})
		c.Must(err)
		c.Want("expiring", report.Expiring, "[]")
		wantMention(c, "warnings", report.Warnings, "without writing a backup")
	})
}
