package store

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Each source returns key-1 and then key-2. The first credentials of a role have already expired.
func TestCredentialsAreRefreshed(t *testing.T) {
	var issued atomic.Int32
	issue := func(w http.ResponseWriter, format string) {
		n := issued.Add(1)
		fmt.Fprintf(w, format, fmt.Sprint("key-", n), time.Now().Add(time.Duration(2*n-3)*time.Hour).UTC().Format(time.RFC3339))
	}
	roles := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/latest/api/token":
			fmt.Fprint(w, "session")
		case r.URL.Path == "/latest/meta-data/iam/security-credentials/":
			fmt.Fprint(w, "backups")
		case r.URL.Path == "/container", strings.HasSuffix(r.URL.Path, "/backups") && r.Header.Get("X-aws-ec2-metadata-token") == "session":
			issue(w, `{"Code":"Success","AccessKeyId":"%s","SecretAccessKey":"s","Token":"t","Expiration":"%s"}`)
		case r.FormValue("WebIdentityToken") == "identity":
			issue(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
				<AccessKeyId>%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%s</Expiration>
				</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
		default:
			http.NotFound(w, r)
		}
	})
	signatures := make(chan string, 1)
	s3 := serve(t, func(w http.ResponseWriter, r *http.Request) {
		signatures <- r.Header.Get("Authorization")
		w.WriteHeader(http.StatusNoContent)
	})
	token := writeFile(t, filepath.Join(t.TempDir(), "token"), "identity")
	for source, env := range map[string][]string{
		"shared file":    {"AWS_PROFILE=backups"},
		"instance role":  {"PAWL_S3_INSTANCE_ROLE=true", "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + roles + "/"},
		"container role": {"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + roles + "/container"},
		"web identity":   {"AWS_WEB_IDENTITY_TOKEN_FILE=" + token, "AWS_ROLE_ARN=role", "AWS_ENDPOINT_URL_STS=" + roles},
	} {
		t.Run(source, func(t *testing.T) {
			issued.Store(0)
			setEnv(t, append(env, "AWS_ENDPOINT_URL="+s3)...)
			s := open(t, "s3://bucket", Options{})
			for _, want := range []string{"key-1", "key-2", "key-2"} {
				if source == "shared file" {
					writeFile(t, os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), "[backups]\naws_secret_access_key = s\naws_access_key_id = "+want)
				}
				if err := s.Delete(t.Context(), "a"); err != nil {
					t.Fatal(err)
				}
				if got := <-signatures; !strings.Contains(got, "Credential="+want+"/") {
					t.Errorf("got %s, want a signature by %s", got, want)
				}
			}
		})
	}
}

// setEnv fails the test if the metadata service gets a request.
func TestFailingCredentialsDoNotFallBack(t *testing.T) {
	setEnv(t, "AWS_ENDPOINT_URL="+serve(t, func(http.ResponseWriter, *http.Request) { t.Error("got an anonymous request") }))
	writeFile(t, os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), "[default]\nregion = eu-west-1\n")
	wantError(t, open(t, "s3://bucket", Options{}).Delete(t.Context(), "a"), "get credentials from the shared AWS files: no access key")
}
