//go:build !unix

package keydir

import (
	"io/fs"
	"os"
)

// copyOwner does nothing, because a new file inherits the access rights of its directory.
func copyOwner(*os.File, fs.FileInfo) {}
