package main

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

const shareHelp = `With --share the command is a queue worker: the members of a share group divide the records among them. It
accepts a record once it is written, and in a pipe also read, and releases the others. With --count it
acquires no more than it prints. A new share group starts at the end, unless --from or --from-beginning is
given. The delivery count is %D in --format, and deliveryCount in JSON. Unless the group has
share.isolation.level=read_committed, it also delivers records that are not committed, which are marked.`

// shareFlags are the flags of gregor consume for share groups.
type shareFlags struct {
	group           string
	release, reject bool
}

func (f *shareFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.group, "share", "", "join this share `group` as a queue worker, and accept each record after printing it")
	cmd.Flags().BoolVar(&f.release, "release", false, "with --share, print the next records once, release them for another delivery, and exit")
	cmd.Flags().BoolVar(&f.reject, "reject", false, "with --share, reject the printed records, which archives them or sends them to the dead letter queue")
	excludeFlags(cmd, "release", "reject")
	_ = cmd.RegisterFlagCompletionFunc("share", completeGroupsOf(admin.ShareGroup)) // the flag exists
}

// check rejects the flags that need --share, or that cannot be combined with it.
func (f *shareFlags) check(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	switch {
	case !changed("share") && (f.release || f.reject):
		return errors.New("--release and --reject need --share")
	case !changed("share"):
		return nil
	case f.group == "":
		return errors.New("--share is empty: give a name, or leave the flag out")
	}
	const lost = "the records that do not match would be lost to the other workers"
	const noEnd = "a queue has no end; use --count, or --timeout to exit when no record arrives"
	for _, conflict := range [][2]string{
		{"group", "a group is either a consumer group or a share group"},
		{"partition", "the coordinator assigns the partitions"},
		{"regex", "a share group subscribes to topics by name"},
		{"grep", lost}, {"filter", lost},
		{"read-committed", "the group decides that; set its config share.isolation.level=read_committed with \"gregor configs set\""},
		{"to", noEnd}, {"to-end", noEnd}, {"tail", noEnd},
		{"follow", "a worker always waits for new records"},
	} {
		if changed(conflict[0]) {
			return fmt.Errorf("--share and --%s cannot be combined: %s", conflict[0], conflict[1])
		}
	}
	return nil
}

// consume prints the records that a share group delivers.
func (f *shareFlags) consume(cmd *cobra.Command, c records.ConsumeOptions, encode records.Encoder, decoding *decodingFlags) error {
	// SIGPIPE would end the process before it has accepted the records that it has written, and has left the group.
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	defer signal.Stop(brokenPipes)

	status := startStreamStatus(cmd, "consumed", cmd.OutOrStdout())
	defer status.Stop()
	decoding.notify = status.notice
	o := records.ShareOptions{Brokers: c.Brokers, Group: f.group, Topics: c.Topics, Count: c.Count, Ack: records.Accept,
		Timeout: c.Timeout, IdleTimeout: c.IdleTimeout, Notify: status.notice}
	if c.FromIsGiven {
		o.From = &c.From
	}
	o.OnStart = func(start admin.ShareStart) {
		if text := render.ShareStart(start, o.Group, o.Topics); text != "" {
			status.notice(strings.TrimSuffix(text, "\n"))
		}
		if start.Clamped != "" {
			status.notice("warning: " + start.Clamped)
		}
		if f.release {
			status.notice("each release counts as a delivery; a record that reaches share.delivery.count.limit is not delivered again")
		}
	}
	if f.release {
		o.Ack = records.Release
	} else if f.reject {
		o.Ack = records.Reject
	}
	w := records.NewWriter(cmd.OutOrStdout(), encode)
	return records.ConsumeShare(cmd.Context(), o, func(r *kgo.Record) error {
		status.count(r)
		if err := w.Deliver(cmd.Context(), []*kgo.Record{r}); err != nil {
			return fmt.Errorf("%w; the records that were not delivered are released", err)
		}
		return nil
	})
}
