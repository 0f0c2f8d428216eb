package packages

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"debug/elf"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// image is one architecture of the image, as skopeo and umoci read it.
type image struct {
	layout, root string
	Config       struct {
		User                 string
		Env, Entrypoint, Cmd []string
		ExposedPorts         map[string]struct{}
	}
}

func unpackImage(t *testing.T, release, version, arch string) image {
	dir := scratchDir()
	run(t, "skopeo", "--override-arch", arch, "copy", "oci-archive:"+release+"/pawl_"+version+"_image.tar:"+version, "oci:"+dir+"/layout:one")
	run(t, "umoci", "unpack", "--image", dir+"/layout:one", dir+"/bundle")
	check(os.Chmod(dir+"/bundle", 0o755))
	i := image{layout: dir + "/layout", root: dir + "/bundle/rootfs"}
	check(json.Unmarshal([]byte(run(t, "skopeo", "inspect", "--config", "oci:"+dir+"/layout:one")), &i))
	// A container runtime creates these mount points.
	run(t, "mkdir", i.root+"/proc", i.root+"/dev")
	return i
}

// container returns a command that runs the image as PID 1 on a read-only root, without /tmp. The volume is at /data.
func (i image) container(user, volume string, args ...string) []string {
	uid, gid, _ := strings.Cut(user, ":")
	command := []string{"setpriv", "--reuid", uid, "--regid", gid, "--clear-groups", "bwrap", "--unshare-pid", "--as-pid-1",
		"--ro-bind", i.root, "/", "--bind", volume, "/data", "--proc", "/proc", "--dev", "/dev", "--chdir", "/", "--clearenv"}
	for _, variable := range i.Config.Env {
		name, value, _ := strings.Cut(variable, "=")
		command = append(command, "--setenv", name, value)
	}
	return slices.Concat(command, i.Config.Entrypoint, args)
}

// start runs the image's default command as a secure cluster of one node.
func (i image) start(t *testing.T, user string, flags ...string) *node {
	// Like a new Docker volume, this one gets the owner and the mode of the image's directory.
	volume := scratchDir() + "/data"
	run(t, "cp", "--archive", i.root+"/data", volume)
	run(t, i.container(user, volume, "init", "/data/keys")...)
	n := newNode(t, volume+"/keys")
	flags = append(flags, "--keys", "/data/keys", "--expect", "1", "--listen", n.Client, "--peer-listen", n.Peer)
	n.start(i.container(user, volume, slices.Concat(i.Config.Cmd, flags)...)...)
	return n
}

func TestImageHasTheBinaryOfEachArchitecture(t *testing.T) {
	for arch, want := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
		f := must(elf.Open(unpackImage(t, stubRelease(), stubVersion, arch).root + "/usr/local/bin/pawl"))
		if f.Machine != want {
			t.Errorf("got %s, want %s", f.Machine, want)
		}
		check(f.Close())
	}
}

func TestImageRunsReadOnlyAsPID1UnderAnyUser(t *testing.T) {
	i := unpackImage(t, realRelease(), realVersion, runtime.GOARCH)
	for _, user := range []string{i.Config.User, "123456:0"} {
		t.Run(user, func(t *testing.T) {
			n := i.start(t, user)
			uid, _, _ := strings.Cut(user, ":")
			contains(t, read(fmt.Sprintf("/proc/%d/status", n.serverPID())), fmt.Sprintf("\nNSpid:\t%d\t1\n", n.serverPID()), "\nUid:\t"+uid+"\t")
			n.finishExecution(n.startExecution())
			n.stop()
		})
	}
}

// The test has no certificate from a public CA. Instead, a local server presents a certificate that only names such
// a CA as its issuer. An HTTP task rejects it, and the error shows whether the node has that CA among its roots.
func TestImageKnowsPublicRootsWithoutACertificateFile(t *testing.T) {
	i := unpackImage(t, realRelease(), realVersion, runtime.GOARCH)
	var public *x509.Certificate
	for root := range bundle.Roots() {
		if c := must(x509.ParseCertificate(root.Certificate)); c.Subject.CommonName == "ISRG Root X2" {
			public = c
		}
	}
	if public == nil {
		t.Fatal("the bundle no longer has ISRG Root X2; choose another root")
	}
	n, definition := i.start(t, i.Config.User, "--allow-addresses", "127.0.0.1/32"), t.TempDir()+"/call.json"
	write(definition, `{"name": "call", "version": 1, "schemaVersion": 2, "tasks": [
	  {"name": "call", "taskReferenceName": "call", "type": "HTTP", "inputParameters": {"uri": "${workflow.input.uri}", "method": "GET"}}]}`)
	run(t, n.command("definition", "apply", definition)...)
	for issuer, known := range map[*x509.Certificate]bool{{RawSubject: public.RawSubject}: true, {Subject: pkix.Name{CommonName: "Test CA"}}: false} {
		key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
		leaf := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(time.Hour)}
		server := httptest.NewUnstartedServer(nil)
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.TLS = &tls.Config{Certificates: []tls.Certificate{{
			Certificate: [][]byte{must(x509.CreateCertificate(rand.Reader, leaf, issuer, key.Public(), key))}, PrivateKey: key,
		}}}
		server.StartTLS()
		t.Cleanup(server.Close)
		id := run(t, n.command("execution", "start", "call", "--input", `{"uri": "`+server.URL+`"}`)...)
		out := n.await("unknown authority", "execution", "get", id, "--tasks", "--output", "json")
		if got := strings.Contains(out, "ISRG Root X2"); got != known {
			t.Errorf("got %s, want the issuer to be known: %t", out, known)
		}
	}
}

// No container engine is available, so the test runs the Dockerfile's commands for the file system itself.
func TestDockerfileDescribesTheSameImage(t *testing.T) {
	i := unpackImage(t, stubRelease(), stubVersion, runtime.GOARCH)
	dockerfile := strings.ReplaceAll(read(repository+"/Dockerfile"), "\\\n", "")
	contains(t, dockerfile, "-o /rootfs/usr/local/bin/pawl ./cmd/pawl\n", "\nFROM scratch\n",
		"\nUSER "+i.Config.User+"\n",
		"\nENV "+strings.Join(i.Config.Env, " ")+"\n",
		"\nEXPOSE "+strings.Join(slices.Sorted(maps.Keys(i.Config.ExposedPorts)), " ")+"\n",
		fmt.Sprintf("\nENTRYPOINT %q\nCMD %q\n", i.Config.Entrypoint, i.Config.Cmd))

	root := t.TempDir()
	layout := strings.ReplaceAll(matches(`(?m)^RUN (install .*)$`, dockerfile)[0], "/rootfs", root)
	run(t, "sh", "-c", `cd "$0" && umask 022 && `+layout, repository)
	run(t, "cp", "--archive", i.root+"/usr", i.root+"/proc", i.root+"/dev", root)
	const list = `cd "$0" && find . -mindepth 1 -printf '%p %M %U:%G\n' -type f -exec sha256sum {} \; | sort`
	if got, want := run(t, "sh", "-c", list, root), run(t, "sh", "-c", list, i.root); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
