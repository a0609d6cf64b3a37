package features

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// withLogins has PLAINTEXT between the brokers, which the test uses too, and SASL for clients.
	withLogins = " " + harness.Standalone + ",SASL_PLAINTEXT://n{id}:9094 sasl.enabled.mechanisms=SCRAM-SHA-256"
	// withOpenListener adds a listener for clients that needs no login.
	withOpenListener = withLogins + " " + harness.Standalone + ",SASL_PLAINTEXT://n{id}:9094,OPEN://n{id}:9095" +
		" listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,OPEN:PLAINTEXT"

	readsWithoutLogin = "without a login, but the original's cluster needed one"
)

// withLoginsAtSource runs a test with node 1, which has no authorizer, and the options of a client that logs in to it.
func withLoginsAtSource(t *testing.T, test func(*harness.Site, source.Options)) {
	secrets := t.TempDir()
	withFeatures(t, 1, withLogins, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "secret")
		s.Admin(func(a *kadm.Client) {
			user := kadm.UpsertSCRAM{User: "copy", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pencil"}
			altered, err := a.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{user})
			s.Must(err)
			s.Must(altered.Error())
		})
		const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="copy" password="pencil";`
		s.Must(os.WriteFile(filepath.Join(secrets, "jaas"), []byte(jaas), 0o600))
		properties := map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.jaas.config": "${directory:" + secrets + ":jaas}",
		}
		test(s, source.Options{Bootstrap: []string{"n1:9094"}, Properties: properties, Dial: s.Dial, ReadFile: os.ReadFile, SecretDirs: []string{secrets}})
	})
}

func backUpFrom(s *harness.Site, o source.Options) *archive.Repository {
	s.Helper()
	backups, from := s.NewRepository(), source.New(o)
	defer from.Close()
	_, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: backups})
	s.Must(err)
	return backups
}

func TestMirrorKeepsTheLogin(t *testing.T) {
	withLoginsAtSource(t, func(s *harness.Site, o source.Options) {
		secrets := " gregor.mirror.secrets.dirs=" + o.SecretDirs[0]
		d := mirroring.Definition{Bootstrap: o.Bootstrap, Properties: o.Properties, Topics: "t"}
		for i, settings := range []string{"", withOpenListener} {
			open := s.StartSite(11+i, 1, settings+secrets)
			open.WantOne(open.TryMirror(mirroring.Request{Action: mirroring.Create, Definition: &d, Execute: true}).Plan.Problems, readsWithoutLogin)
		}

		alike := s.StartSite(21, 1, withLogins+secrets)
		alike.MirrorFrom(s, func(created *mirroring.Definition) { *created = d })
		alike.AwaitCaughtUp()
		alike.RestartWith(secrets) // it has lost its listener with SASL
		s.Write("t", "later")
		time.Sleep(time.Minute)
		alike.Want("records", alike.Committed("t"), "secret")
		alike.WantProblem(readsWithoutLogin)
	})
}

func TestRestoredTopicKeepsTheLogin(t *testing.T) {
	withLoginsAtSource(t, func(s *harness.Site, o source.Options) {
		backups, open := backUpFrom(s, o), s.StartSite(11, 1, "")
		wantNoRestore(open, backups, "", readsWithoutLogin)
		wantNoRestore(s.StartSite(12, 1, withOpenListener), backups, "", readsWithoutLogin)
		mustRestoreAs(s.StartSite(21, 1, withLogins), backups, "t", "")
		mustRestoreAs(s, backups, "t", ".r")

		backups = s.NewRepository()
		s.BackUp(backups) // it has read the records without a login
		mustRestoreAs(open, backups, "t", "")
	})
}

// replaceWithRestore gives node 1 the directory of a restored cluster.
func replaceWithRestore(s *harness.Site, backups *archive.Repository) {
	s.Helper()
	s.Stop(1)
	disk := vfs.NewMem()
	_, err := restore.Run(s.Context(), restore.Options{Archive: backups, FS: disk, Dir: "/restored", Random: random.Host("restore"), Now: time.Now})
	s.Must(err)
	s.Node(1).Disk = disk
}

const restoredNode = "process.roles= controller.listener.names= log.dirs=/restored " + harness.Standalone

func TestRestoredClusterKeepsTheLogin(t *testing.T) {
	withLoginsAtSource(t, func(s *harness.Site, o source.Options) {
		backups := backUpFrom(s, o)
		replaceWithRestore(s, backups)
		for _, settings := range []string{"", withOpenListener, enforcing} {
			wantRejectedStartup(s.TestCluster, 1, restoredNode+settings, "the cluster of the backup needed one")
		}
		for _, settings := range []string{withLogins, acceptOpen} {
			s.StartWith(restoredNode+settings, 1)
			s.Want("records", s.Committed("t"), "secret")
			replaceWithRestore(s, backups)
		}
	})
}

func TestRestoredClusterKeepsAnAuthorizerWithoutACLs(t *testing.T) {
	withFeatures(t, 1, enforcing, func(s *harness.Site) {
		s.Create("t", 1)
		backups := s.NewRepository()
		s.BackUp(backups)
		replaceWithRestore(s, backups)
		wantRejectedStartup(s.TestCluster, 1, restoredNode, "the cluster of the backup had one")
		s.StartWith(restoredNode+enforcing, 1)
	})
}

func TestClusterRestoredFromTheTierKeepsItsProtection(t *testing.T) {
	const settings = harness.RestoreSettings + restoredNode + " gregor.tier=file:///tier"
	withNodes(t, func(c *harness.TestCluster) {
		c.StartWith(settings+" log.dirs=/data"+withLogins+enforcing, 1)
		c.CreateFilled(1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true") // backups begin with the first tiered topic
		time.Sleep(time.Minute)
		c.Kill(1)
		c.RestoreFrom("file:///tier", "")
		wantRejectedStartup(c, 1, settings+withLogins+" authorizer.class.name=", "the cluster of the backup had one")
		wantRejectedStartup(c, 1, settings+enforcing, "the cluster of the backup needed one")
		c.StartWith(settings+withLogins+enforcing, 1)
	})
}
