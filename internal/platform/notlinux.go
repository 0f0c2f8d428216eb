//go:build !linux

package platform

import (
	"net"
	"os"
)

// Executable returns the path of the running binary. If an upgrade has replaced the file, the path
// starts the new binary.
func Executable() (string, error) { return os.Executable() }

func closeListener(l *net.TCPListener) error { return l.Close() }
