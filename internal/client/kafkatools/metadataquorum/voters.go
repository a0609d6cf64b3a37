package metadataquorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// add makes the controller that the client properties describe a voter.
func (s session) add(ctx context.Context, dryRun bool) (err error) {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.TimeoutMillis = s.client.TimeoutMillis()
	if req.VoterID, err = controllerID(s.client.Config); err != nil {
		return err
	}
	if req.VoterDirectoryID, err = directoryID(s.client.Config); err != nil {
		return err
	}
	if req.Listeners, err = controllerListeners(s.client.Config); err != nil {
		return err
	}
	done := "DRY RUN of adding"
	if !dryRun {
		done = "Added"
		_, err := tool.ToController(ctx, s.client.Call("addRaftVoter"), req, func(r *kmsg.AddRaftVoterResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
		if err != nil {
			return tool.Execution(err)
		}
	}
	var endpoints []string
	for _, l := range req.Listeners {
		endpoints = append(endpoints, endpoint(l.Name, l.Host, l.Port))
	}
	s.env.Printf("%s controller %d with directory id %s and endpoints: %s\n", done, req.VoterID, tool.UUID(req.VoterDirectoryID), strings.Join(endpoints, ", "))
	return nil
}

func notAController(problem string) error {
	return tool.Terse(problem + ". Is this a valid controller configuration file?")
}

func controllerID(c config.Channel) (int32, error) {
	text, ok := c.Get("node.id")
	roles, _ := c.Get("process.roles")
	switch id, err := tool.ParseInt(strings.TrimSpace(text)); {
	case !ok:
		return 0, notAController("node.id not found in configuration file")
	case err != nil:
		return 0, err
	case id < 0:
		return 0, notAController("node.id was negative in configuration file")
	case !strings.Contains(roles, "controller"):
		return 0, notAController("process.roles did not contain 'controller' in configuration file")
	default:
		return id, nil
	}
}

// directoryID reads the ID of the controller's metadata directory.
func directoryID(c config.Channel) (id [16]byte, _ error) {
	dir, ok := c.Get("metadata.log.dir")
	if !ok {
		dir, ok = c.Get("log.dirs")
		dir, _, _ = strings.Cut(dir, ",")
	}
	dir = strings.TrimSpace(dir)
	if !ok {
		return id, notAController("Neither metadata.log.dir nor log.dirs were found")
	}
	m, err := checkpoint.ReadMetaProperties(vfs.OS, filepath.Join(dir, checkpoint.MetaPropertyFile))
	switch {
	case err != nil:
		return id, tool.Terse("Unable to read meta.properties from " + dir)
	case m.DirectoryID.IsZero():
		return id, tool.Terse("No directory id found in " + dir)
	}
	return m.DirectoryID, nil
}

// controllerListeners returns the advertised addresses of the listeners in controller.listener.names.
func controllerListeners(c config.Channel) (list []kmsg.AddRaftVoterRequestListener, _ error) {
	all := map[string]kmsg.AddRaftVoterRequestListener{}
	for _, key := range []string{"listeners", "advertised.listeners"} {
		text, _ := c.Get(key)
		for _, item := range config.SplitList(text) {
			name, address, _ := strings.Cut(item, "://")
			host, portText, _ := net.SplitHostPort(address)
			port, err := strconv.ParseUint(portText, 10, 16)
			if err != nil {
				return nil, tool.Throw(tool.KafkaException, "Unable to parse %s to a broker endpoint", item)
			}
			name = strings.ToUpper(name)
			all[name] = kmsg.AddRaftVoterRequestListener{Name: name, Host: cmp.Or(host, "localhost"), Port: uint16(port)}
		}
	}
	names, ok := c.Get("controller.listener.names")
	if !ok {
		return nil, notAController("controller.listener.names was not found")
	}
	for name := range strings.SplitSeq(strings.ToUpper(names), ",") {
		l, ok := all[strings.TrimSpace(name)]
		if !ok {
			return nil, tool.Terse("Cannot find information about controller listener name: " + name)
		}
		list = append(list, l)
	}
	return list, nil
}

func (s session) remove(ctx context.Context, id int32, directory string, dryRun, unregister bool) error {
	directoryID, err := tool.ParseUUID(directory)
	switch {
	case id < 0:
		return tool.Tersef("Invalid negative --controller-id: %d", id)
	case err != nil:
		return tool.Terse("Failed to parse --controller-directory-id: " + tool.Message(err))
	}
	advice := fmt.Sprintf("To unregister the controller from the cluster, run `kafka-cluster.sh unregister-controller --id %d`.", id)
	removed, unregistered := "DRY RUN of removing", "DRY RUN of unregistering"
	if !dryRun {
		removed, unregistered = "Removed", "Unregistered"
		_, err := tool.ToController(ctx, s.client.Call("removeRaftVoter"), &kmsg.RemoveRaftVoterRequest{VoterID: id, VoterDirectoryID: directoryID},
			func(r *kmsg.RemoveRaftVoterResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
		if unregister && (errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.VoterNotFound)) {
			return tool.Tersef("Failed to remove KRaft voter %d: %s. %s", id, tool.Message(err), advice)
		}
		if err != nil {
			return tool.Execution(err)
		}
	}
	s.env.Printf("%s KRaft controller %d with directory id %s\n", removed, id, tool.UUID(directoryID))
	if !unregister {
		return nil
	}
	if !dryRun {
		if err := s.client.UnregisterController(ctx, id); err != nil {
			return tool.Tersef("Failed to unregister controller %d: %s. %s", id, tool.Message(err), advice)
		}
	}
	s.env.Printf("%s KRaft controller %d\n", unregistered, id)
	return nil
}
