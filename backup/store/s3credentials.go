package store

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// credentialsTimeout bounds one request for the credentials of a role.
const credentialsTimeout = 10 * time.Second

// credentialsFromEnv selects one source of credentials, in the order of the AWS SDKs. It never falls
// back to another source when the selected one fails. Credentials of a role are renewed before they
// expire, and the shared files are read again for every request.
func credentialsFromEnv(transport *http.Transport) (*credentials.Credentials, error) {
	instanceRole, err := strconv.ParseBool(cmp.Or(os.Getenv("PAWL_S3_INSTANCE_ROLE"), "false"))
	if err != nil {
		return nil, fmt.Errorf("PAWL_S3_INSTANCE_ROLE is %q: want true or false", os.Getenv("PAWL_S3_INSTANCE_ROLE"))
	}
	direct := transport.Clone()
	direct.Proxy = nil // a proxy cannot reach the link-local services of this machine
	role := func(source, endpoint string, t *http.Transport) *credentials.Credentials {
		// IAM selects the protocol by the same variables. Without any of them it uses the metadata service.
		return credentials.New(namedProvider{source, &credentials.IAM{Endpoint: endpoint, Client: &http.Client{Transport: t, Timeout: credentialsTimeout}}})
	}
	sharedFiles := credentials.New(namedProvider{"the shared AWS files", &credentials.FileAWSCredentials{}})
	key, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	switch {
	case key != "" && secret != "":
		return credentials.NewStaticV4(key, secret, os.Getenv("AWS_SESSION_TOKEN")), nil
	case key != "" || secret != "":
		return nil, errors.New("the bucket needs credentials: set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither")
	case anySet("AWS_WEB_IDENTITY_TOKEN_FILE"):
		return role("the web identity", os.Getenv("AWS_ENDPOINT_URL_STS"), transport), nil
	case anySet("AWS_PROFILE") || sharedFileExists("AWS_SHARED_CREDENTIALS_FILE", "credentials"):
		return sharedFiles, nil
	case anySet("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"):
		return role("the container role", "", direct), nil
	case instanceRole && strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return nil, errors.New("PAWL_S3_INSTANCE_ROLE needs the metadata service, but AWS_EC2_METADATA_DISABLED is true: unset one of them")
	case instanceRole:
		return role("the instance role", strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/"), direct), nil
	case sharedFileExists("AWS_CONFIG_FILE", "config"):
		return sharedFiles, nil
	}
	return nil, errors.New("the bucket needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
		"provide ~/.aws/credentials or a container role, or set PAWL_S3_INSTANCE_ROLE=true")
}

func anySet(variables ...string) bool {
	return slices.ContainsFunc(variables, func(name string) bool { return os.Getenv(name) != "" })
}

// sharedFileExists checks the file that a variable names, or else the one in ~/.aws.
func sharedFileExists(variable, name string) bool {
	file := os.Getenv(variable)
	if home, err := os.UserHomeDir(); file == "" && err == nil {
		file = filepath.Join(home, ".aws", name)
	}
	_, err := os.Stat(file)
	return err == nil
}

// namedProvider names the source in errors. It rejects empty keys, with which the client would send
// anonymous requests.
type namedProvider struct {
	source string
	credentials.Provider
}

func (p namedProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := p.Provider.RetrieveWithCredContext(cc)
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("no access key was found")
	}
	if err != nil {
		return v, fmt.Errorf("get credentials from %s: %w", p.source, err)
	}
	return v, nil
}
