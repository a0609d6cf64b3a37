package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/admin/takeover"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func (f *schemasFamily) addPreflight() {
	from := schemas.Remote{KeepAlive: true}
	var running *schemas.Client
	cmd := adminCommand(&cobra.Command{
		Use: "preflight", Short: "Check that gregor can take over from a running registry", Args: cobra.NoArgs,
		Long: `Compare a running registry with what this version of gregor would serve from the cluster's topic _schemas:
settings, subjects, versions, IDs, GUIDs and lookups. The command also finds schemas that gregor cannot parse
or evolve. It changes nothing, and the brokers may still be Apache Kafka. It needs Read and DescribeConfigs on
_schemas, DescribeConfigs on the cluster, and a user of the registry who may read all subjects.`,
		Example: "  gregor schemas preflight --from http://old-registry:8081",
	}, show(render.SchemaPreflight, func(c *call) (*schemas.Preflight, error) {
		c.unlimited("the schema registry and its topic")
		p, err := takeover.Check(c.ctx, c.client, c.brokers, running)
		if err == nil && !p.Ready {
			err = finding("not ready for a takeover: " + human.Count(len(p.Problems), "problem"))
		}
		return p, err
	}))
	cmd.Flags().StringVar(&from.URL, "from", "", "`URL` of the running registry, which may contain user:password")
	cmd.Flags().StringVar(&from.ConfigFile, "from-config", "", "properties `file` for --from, with basic.auth.user.info, bearer.auth.token or ssl.* keys")
	beforeRun(cmd, func() (err error) {
		if from.URL == "" {
			return errors.New("name the running registry with --from URL")
		}
		running, err = from.Open()
		return err
	})
	setExitPolicy(cmd, oneIfFound, "0 if gregor would serve the same, 1 if there is a problem, 2 if the comparison is incomplete or there are no schemas.")
	f.AddCommand(cmd)
}
