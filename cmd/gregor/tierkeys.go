package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func tierKeysCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "keys", Short: "Show which encryption keys the objects in a bucket need", Args: cobra.NoArgs,
		Long: `Show how many segments and copies of the backup each key pair has encrypted, and how many are plain text. Run
it before you remove a key pair from the brokers.

The command reads every manifest, but no records. It needs no broker and no key, and never writes. With --config
it also lists the configured key pairs that no object needs. See docs/tiered-storage.md.`,
		Example: "  gregor tier keys --tier s3://logs/prod\n  gregor tier keys --config server.properties -o json",
	}
	bucket := addBucketFlags(cmd)
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx, deadline := limit.start(cmd, "the manifests")
		deadline.quiet()
		storage, closeStorage, err := bucket.openToRead(ctx, cmd)
		if err != nil {
			return deadline.finish(err)
		}
		defer closeStorage()
		uses, err := check.Keys(ctx, storage)
		if err := deadline.finish(err); err != nil {
			return err
		}
		return render.Write(cmd.OutOrStdout(), chosen.format, uses, keyUseText)
	}
	setExitCodes(cmd, "0 if the key of every object is known, 1 if an object could not be read, 2 for misuse or a timeout.")
	return cmd
}

func keyUseText(uses []check.KeyUse) string {
	var b strings.Builder
	for _, use := range uses {
		objects := human.Count(use.Segments, "segment") + " and " + human.Count(use.Backups, "backup object")
		switch {
		case use.ID == "":
			fmt.Fprintf(&b, "plain text: %s\n", objects)
		case use.Active:
			fmt.Fprintf(&b, "key pair %q: needed for %s, and encrypts new objects\n", use.ID, objects)
		case use.Segments+use.Backups == 0:
			fmt.Fprintf(&b, "key pair %q: not needed\n", use.ID)
		default:
			fmt.Fprintf(&b, "key pair %q: needed for %s\n", use.ID, objects)
		}
	}
	return b.String()
}
