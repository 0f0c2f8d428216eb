package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/test/peers/go/load"
)

// startPawl starts a cluster with the default timing profile.
func (s *servers) startPawl(ctx context.Context, binary string, nodes int) (load.Settings, error) {
	f, err := fleet.New(s.dir, nodes, "lan")
	if err != nil {
		return load.Settings{}, err
	}
	s.nodes = f.Nodes
	for _, n := range f.Nodes {
		n.Program, n.Args = binary, append(n.Args, "--gossip=true") // A fleet disables gossip, but the default is on.
	}
	return load.Settings{Address: strings.Join(f.Addresses(), ",")}, f.Start(ctx)
}

// startPostgres starts the database of DBOS with the settings in postgresql.conf.
func (s *servers) startPostgres(ctx context.Context, bin string) (settings load.Settings, err error) {
	addresses, err := ports.Free(1)
	if err != nil {
		return settings, err
	}
	host, port, _ := net.SplitHostPort(addresses[0])
	owner, err := postgresUser(s.dir)
	if err != nil {
		return settings, err
	}
	tool := func(name string, args ...string) *exec.Cmd {
		cmd := command(ctx, filepath.Join(bin, name), args...)
		cmd.Dir, cmd.SysProcAttr.Credential = s.dir, owner
		return cmd
	}
	if _, err := output(tool("initdb", "--pgdata=data", "--username=bench", "--auth=trust", "--encoding=UTF8", "--no-sync")); err != nil {
		return settings, err
	}
	syscall.Sync() // This is faster than initdb's fsync of each file.
	config, err := os.ReadFile("postgresql.conf")
	if err != nil {
		return settings, err
	}
	if err := os.WriteFile(filepath.Join(s.dir, "data", "postgresql.conf"), config, 0o600); err != nil {
		return settings, err
	}
	cmd := tool("postgres", "-D", "data", "-h", host, "-p", port)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // SIGKILL would leak its children and shared memory.
	if err := s.start("postgres", cmd); err != nil {
		return settings, err
	}
	settings.Address = "postgresql://bench@" + addresses[0] + "/postgres?sslmode=disable"
	return settings, s.await(ctx, func() error { return tool("pg_isready", "--dbname", settings.Address).Run() })
}

// postgresUser returns nil, unless the caller is root. PostgreSQL refuses to run as root, so it then
// runs as the user "nobody", who becomes the owner of dir.
func postgresUser(dir string) (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return nil, err
	}
	var id syscall.Credential
	if _, err := fmt.Sscan(nobody.Uid+" "+nobody.Gid, &id.Uid, &id.Gid); err != nil {
		return nil, fmt.Errorf("parse the ids of the user nobody: %w", err)
	}
	return &id, os.Chown(dir, int(id.Uid), int(id.Gid))
}
