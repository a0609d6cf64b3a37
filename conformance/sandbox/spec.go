//go:build linux

package sandbox

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A Spec describes a container, as the options of "docker run" do. The zero value runs the image's defaults.
type Spec struct {
	Name     string   // resolves to the container's address on its network, while the container runs
	Hostname string   // also resolves; the default is Name, or 12 hexadecimal digits as in Docker
	Aliases  []string // further names that resolve
	Network  *Network // the default is a new network
	Hosts    []string // further lines for /etc/hosts

	Entrypoint []string // if not nil, replaces the image's entry point and command
	Cmd        []string // if not nil, replaces the image's command
	Env        []string // NAME=value, in addition to the image's variables
	User       string   // UID, UID:GID or a name; a UID that is not in /etc/passwd gets group 0
	WorkingDir string
	Stdin      io.Reader

	ReadOnly bool    // of the root file system
	Mounts   []Mount // the image's volumes that are not listed get a new volume
	Files    []File  // copied before the start; not below a mount
	Memory   int64   // the limit in bytes, or 0
}

// A Mount makes a file or directory of the host appear in a container.
type Mount struct {
	Source   string // empty for a tmpfs
	Target   string
	ReadOnly bool
}

// A File is copied into a container, with its missing parent directories. As with "docker cp", it belongs to root
// unless UID and GID are set.
type File struct {
	Path     string
	Data     []byte
	Mode     fs.FileMode // the default is 0644
	UID, GID int
}

// object is a part of runc's config.json.
type object = map[string]any

// runtimeSpec returns the contents of runc's config.json.
func (c *Container) runtimeSpec(mounts []Mount) (object, error) {
	s, config := c.spec, c.image.Config
	uid, gid, home, err := c.image.lookupUser(cmp.Or(s.User, config.User, "0"))
	if err != nil {
		return nil, err
	}
	entrypoint, cmd := config.Entrypoint, config.Cmd
	if s.Entrypoint != nil {
		entrypoint, cmd = s.Entrypoint, nil
	}
	if s.Cmd != nil {
		cmd = s.Cmd
	}
	var env, capabilities []string
	for _, variable := range slices.Concat([]string{"HOSTNAME=" + c.Hostname, "HOME=" + home}, config.Env, s.Env) {
		name, _, _ := strings.Cut(variable, "=")
		env = append(slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") }), variable)
	}
	if uid == 0 {
		capabilities = []string{"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_KILL", "CAP_SETGID", "CAP_SETUID"}
	}
	mount := func(kind, source, target string, options ...string) object {
		return object{"type": kind, "source": source, "destination": target, "options": options}
	}
	all := []object{
		mount("proc", "proc", "/proc", "nosuid", "noexec", "nodev"),
		mount("tmpfs", "tmpfs", "/dev", "nosuid", "mode=755", "size=65536k"),
		mount("devpts", "devpts", "/dev/pts", "nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620"),
		mount("tmpfs", "shm", "/dev/shm", "nosuid", "noexec", "nodev", "mode=1777", "size=65536k"),
		mount("sysfs", "sysfs", "/sys", "nosuid", "noexec", "nodev", "ro"),
	}
	resources := object{"devices": []object{{"allow": false, "access": "rwm"}}}
	if s.Memory > 0 {
		resources["memory"] = object{"limit": s.Memory}
		all = append(all, mount("cgroup", "cgroup", "/sys/fs/cgroup", "nosuid", "noexec", "nodev", "ro"))
	}
	slices.SortStableFunc(mounts, func(a, b Mount) int { return len(a.Target) - len(b.Target) }) // parents first
	for _, m := range mounts {
		access := "rw"
		if m.ReadOnly {
			access = "ro"
		}
		if m.Source == "" {
			all = append(all, mount("tmpfs", "tmpfs", m.Target, access, "mode=1777"))
			continue
		}
		source, err := filepath.Abs(m.Source)
		if err != nil {
			return nil, err
		}
		all = append(all, mount("bind", source, m.Target, "rbind", access))
	}
	return object{
		"ociVersion": "1.0.2",
		"hostname":   c.Hostname,
		"root":       object{"path": "rootfs", "readonly": s.ReadOnly},
		"mounts":     all,
		"process": object{
			"args": slices.Concat(entrypoint, cmd), "env": env, "cwd": cmp.Or(s.WorkingDir, config.WorkingDir, "/"),
			"user":            object{"uid": uid, "gid": gid},
			"capabilities":    object{"bounding": capabilities, "effective": capabilities, "permitted": capabilities},
			"noNewPrivileges": true,
		},
		"linux": object{
			"namespaces":    []object{{"type": "pid"}, {"type": "ipc"}, {"type": "uts"}, {"type": "mount"}, {"type": "network", "path": c.namespace.path()}},
			"resources":     resources,
			"readonlyPaths": []string{"/proc/sys", "/proc/sysrq-trigger"},
		},
	}, nil
}

func (im *Image) lookupUser(user string) (uid, gid int, home string, err error) {
	passwd, err := os.ReadFile(filepath.Join(im.RootFS(), "etc/passwd"))
	if err != nil {
		return 0, 0, "", err
	}
	name, group, _ := strings.Cut(user, ":")
	home = "/"
	for line := range strings.Lines(string(passwd)) {
		if f := strings.Split(line, ":"); len(f) == 7 && (f[0] == name || f[2] == name) {
			name, group, home = f[2], cmp.Or(group, f[3]), f[5]
		}
	}
	if uid, err = strconv.Atoi(name); err == nil && group != "" && group != "root" {
		gid, err = strconv.Atoi(group)
	}
	if err != nil {
		return 0, 0, "", fmt.Errorf("user %q is neither numeric nor in the image's /etc/passwd", user)
	}
	return uid, gid, home, nil
}
