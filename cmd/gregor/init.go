package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/setup"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

type initOptions struct {
	dir, backup         string
	inPlace, add, renew bool
}

func initCommand() *cobra.Command {
	var o initOptions
	cmd := &cobra.Command{
		Use: "init [HOST...]", Short: "Write the files of a secure cluster", Args: cobra.ArbitraryArgs,
		Long: `Write the files of a cluster with TLS, SCRAM, ACLs and metrics: one folder for each host, a certificate
authority, a configuration for Prometheus, and the administrator's profile, which has the name of the folder.
The command changes no machine. It prints the commands that install each folder for the deb or the rpm.

Name each host as the clients and the other nodes reach it. The first three are controllers, and a smaller
cluster has one. Keep the folder safe: it can add nodes and renew certificates, and gives full access.`,
		Example: `  gregor init kafka1.example kafka2.example kafka3.example --backup s3://backups/prod
  gregor init --add kafka4.example
  gregor init --renew
  gregor init --in-place 127.0.0.1 --dir trial`,
	}
	chosen := addOutputFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, hosts []string) error {
		result, err := o.run(hosts)
		if err != nil {
			return err
		}
		return render.Write(cmd.OutOrStdout(), chosen.format, result, (*initResult).text)
	}
	setExitCodes(cmd, "0 on success, 1 if the command failed, 2 for misuse.")
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "gregor-cluster", "`folder` for the cluster's files")
	f.StringVar(&o.backup, "backup", "", "take a nightly backup to this `URL`, or to this folder on the first host")
	f.BoolVar(&o.inPlace, "in-place", false, "run the nodes in their folders with gregor serve, and not as the package's service")
	f.BoolVar(&o.add, "add", false, "add the hosts as brokers to the cluster of the folder")
	f.BoolVar(&o.renew, "renew", false, "give each node of the folder a new certificate for one year")
	cmd.MarkFlagsMutuallyExclusive("add", "renew", "backup")
	cmd.MarkFlagsMutuallyExclusive("add", "renew", "in-place")
	beforeRun(cmd, func() error { return rejectEmptyFlags(cmd, "dir", "backup") })
	return cmd
}

// An initResult is what gregor init has written, and what remains to be done.
type initResult struct {
	*setup.Result
	Dir      string   `json:"dir"`
	Commands []string `json:"commands"` // that bring the files into effect
	Notes    []string `json:"notes"`

	done string
}

func (o *initOptions) run(hosts []string) (*initResult, error) {
	hosts = strings.FieldsFunc(strings.Join(hosts, ","), func(r rune) bool { return r == ',' })
	switch {
	case o.renew && len(hosts) > 0:
		return nil, usagef("--renew applies to all nodes, and takes no hosts")
	case !o.renew && len(hosts) == 0:
		return nil, usagef("want the host name or IP address of each node")
	case !o.add && !o.renew:
		return o.create(hosts)
	}
	c, err := setup.Load(o.dir)
	if err != nil {
		return nil, err
	}
	if o.renew {
		return o.renewCertificates(c)
	}
	return o.addNodes(c, hosts)
}

func (o *initOptions) create(hosts []string) (*initResult, error) {
	dir, err := filepath.Abs(o.dir)
	if err != nil {
		return nil, err
	}
	c, err := setup.New(dir, filepath.Base(dir), hosts, o.backup, o.inPlace)
	if err != nil {
		return nil, usageError{err}
	}
	if err := profile.CheckUnused(profileDir(), c.Name); err != nil {
		return nil, fmt.Errorf("%w; the profile has the name of the folder, so choose another with --dir, or use --add or --renew", err)
	}
	written, err := c.Create()
	if err != nil {
		return nil, err
	}
	r := o.resultOf(c, written, "wrote "+human.Count(len(c.Nodes), "node"))
	isCurrent, err := saveAdminProfile(c)
	if err != nil {
		return nil, fmt.Errorf("%s is complete, but its profile was not saved: %w", o.dir, err)
	}
	health := "gregor cluster health"
	if !isCurrent {
		health += " --profile " + c.Name
	}
	r.note("check the cluster with: %s", health)
	r.note("the console is at %s, for the user %s with the password in %s", c.ConsoleURL(), setup.AdminUser, o.path(setup.AdminPassword))
	r.note("Prometheus can use %s", o.path(setup.PrometheusConfig))
	switch first := c.Nodes[0]; {
	case c.Backup == "":
		r.note("there is no backup; docs/backup.md shows how to schedule one")
	case c.InPlace:
		r.note("schedule this command every night: gregor backup create %s -b %s --command-config %s",
			human.ShellWord(c.Backup), human.ShellWord(c.BackupBrokers()), human.ShellWord(c.Path(first.Folder(), setup.BackupConfig)))
	default:
		r.note("%s takes a backup every night; try it there with: sudo systemctl start gregor-backup", first.Host)
		r.note("if the store needs credentials, add them to %s before you install that folder", o.path(first.Folder()+"/backup.env"))
	}
	r.noteSingleController(c)
	return r, nil
}

// saveAdminProfile makes the new profile the current one only if there is none, so that no command changes its cluster.
func saveAdminProfile(c *setup.Cluster) (isCurrent bool, _ error) {
	p := profile.Profile{Name: c.Name, Brokers: c.Brokers(), CommandConfig: c.Path(setup.AdminConfig)}
	if err := profile.Save(profileDir(), p, false); err != nil {
		return false, err
	}
	if current, err := profile.Select(profileDir(), ""); current != nil || err != nil {
		return false, nil
	}
	return true, profile.Use(profileDir(), c.Name)
}

func (o *initOptions) addNodes(c *setup.Cluster, hosts []string) (*initResult, error) {
	written, err := c.Add(hosts)
	if err != nil {
		return nil, err
	}
	r := o.resultOf(c, written, "added "+human.Count(len(written.Nodes), "broker"))
	r.note("then move replicas there with: gregor cluster rebalance --execute --profile %s", c.Name)
	r.noteSingleController(c)
	return r, nil
}

func (o *initOptions) renewCertificates(c *setup.Cluster) (*initResult, error) {
	written, err := c.Renew()
	if err != nil {
		return nil, err
	}
	r := o.resultOf(c, written, "renewed "+human.Count(len(written.Nodes), "certificate"))
	if c.InPlace {
		r.Commands = []string{}
	}
	r.note("a running node loads its new certificate within 30 seconds")
	return r, nil
}

func (o *initOptions) path(names ...string) string {
	return human.ShellWord(filepath.Join(slices.Concat([]string{o.dir}, names)...))
}

func (o *initOptions) resultOf(c *setup.Cluster, written *setup.Result, done string) *initResult {
	r := &initResult{Result: written, Dir: c.Path(), done: done}
	for _, n := range written.Nodes {
		if c.InPlace {
			r.Commands = append(r.Commands, "gregor serve "+o.path(n.Folder(), setup.ServerConfig))
			continue
		}
		target := n.Host
		if strings.Contains(target, ":") {
			target = "[" + target + "]"
		}
		r.Commands = append(r.Commands, fmt.Sprintf("scp -r %s %s && ssh -t %s 'sudo sh %s/%s && rm -r %[4]s'",
			o.path(n.Folder()), human.ShellWord(target+":"), n.Host, n.Folder(), setup.InstallScript))
	}
	return r
}

func (r *initResult) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *initResult) noteSingleController(c *setup.Cluster) {
	if controllers := c.Controllers(); len(controllers) < setup.QuorumSize {
		r.note("%s is the only controller, so the cluster does not tolerate its failure", controllers[0].Host)
	}
}

func (r *initResult) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s in %s; the certificates expire on %s\n", r.done, human.Printable(r.Dir), r.Expires.Format(time.DateOnly))
	if len(r.Commands) > 0 {
		b.WriteString("\nrun these commands:\n")
		writeLines(&b, "  ", r.Commands)
	}
	b.WriteString("\n")
	writeLines(&b, "", r.Notes)
	return b.String()
}
