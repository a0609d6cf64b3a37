package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
)

func tierCommand() *cobra.Command {
	f := newAdminFamily("tier", "Show the progress of tiered storage, verify a bucket, or recover metadata or a cluster from it")
	addTierStatus(f)
	addTierRebuild(f)
	f.AddCommand(tierCheckCommand())
	f.AddCommand(tierKeysCommand())
	f.AddCommand(tierRestoreCommand())
	return f.Command
}

func addTierStatus(f *adminFamily) {
	var selected []admin.Selection
	cmd := f.add(&cobra.Command{
		Use: "status [TOPIC[:PARTITION,...]...]", Short: "Show how far each tiered partition is uploaded", Args: selections(0, &selected),
		Long: `Show how far each tiered partition is uploaded. Problems come first. The command also works with Apache Kafka
3.9 or later.

Records from START to before LOCAL-START exist only in the tier. PENDING counts the offsets after LAST-TIERED,
which exist only on the brokers. It includes the active segment, which is uploaded after it has rolled.`,
		Example: "  gregor tier status\n  gregor tier status orders -o json",
	}, func(c *call) error {
		status, err := c.client.TierStatus(c.ctx, selected...)
		if err != nil {
			return err
		}
		for _, warning := range status.Warnings {
			c.warn(warning)
		}
		if err := write(c, render.TierStatus, status); err != nil || status.Healthy() {
			return err
		}
		return reportedError{finding("tiered storage has problems")}
	})
	setExitCodes(cmd, "0 if there is no problem, 1 if there is one or a topic is not tiered, 2 for misuse, a missing permission, or no response in time.")
}

// bucketFlags name the bucket of a command that works without a broker, in the same way as for gregor serve.
type bucketFlags struct {
	url, file string
	set       []string
}

// addBucketFlags gives a command --tier, --config and --set.
func addBucketFlags(cmd *cobra.Command) *bucketFlags {
	b, f := new(bucketFlags), cmd.Flags()
	f.StringVar(&b.url, "tier", "", "the bucket, as a `URL`: s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or file:///PATH")
	f.StringVarP(&b.file, "config", "c", "", "a broker's configuration `file`, which names the bucket, its credentials and its encryption keys")
	f.StringArrayVarP(&b.set, "set", "s", nil, "broker config, as `key=value`; overrides --config and can be repeated")
	return b
}

// load returns the broker configuration that the flags describe. Its Tier is not nil.
func (b *bucketFlags) load(cmd *cobra.Command) (*config.Broker, error) {
	in := config.Input{Defaults: config.NodeDefaults(), Overrides: b.set}
	if b.url != "" {
		in.Overrides = append([]string{config.TierKey + "=" + b.url}, b.set...)
	}
	var file []string
	if cmd.Flags().Changed("config") {
		file = []string{b.file}
	}
	c, err := loadConfig(cmd, in, file, nil)
	if err == nil {
		err = c.Report.Err()
	}
	switch {
	case err != nil:
		return nil, usageError{err}
	case c.Broker.Tier() != nil:
		return c.Broker, nil
	case file != nil:
		return nil, usageError{fmt.Errorf("%s does not enable tiered storage; name the bucket with --tier", b.file)}
	}
	return nil, usageError{errors.New("missing flag: want --tier or --config")}
}
