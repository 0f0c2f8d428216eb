package def

import (
	"iter"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Integration is a named connection to something outside: a broker, a webhook, a model,
// a server of tools.
type Integration struct {
	Source      []byte // as written, byte for byte
	Name        string
	Type        string // kafka, nats, webhook, llm or mcp
	Description string
	Enabled     bool
	// Configuration is what to connect with; its texts may name ${workflow.secrets.NAME}.
	Configuration Configuration
	// Secrets are the values that were filled into the configuration. What the other
	// side says must not repeat them.
	Secrets []string
}

// Configuration is the JSON object that an integration connects with. Its fields are
// those of the type; getters take absent ones as empty.
type Configuration []byte

// Hidden is what readers see instead of a password or another value of that sort.
const Hidden = "***"

var integrationFields = []field{
	{"name", text},
	{"type", text},
	{"description", text},
	{"enabled", flag},
	{"configuration", object},
	{"tags", list},
	{"createTime", anything},
	{"updateTime", anything},
	{"createdBy", text},
	{"updatedBy", text},
}

// integrationTypes says what the configuration of each type may hold, what it needs,
// and what readers do not see. The address comes first.
var integrationTypes = []struct {
	name    string
	fields  []field
	hidden  []string
	schemes []string // of its url
}{
	{"kafka", []field{{"bootstrapServers", text}, {"tls", flag}, {"saslMechanism", text}, {"username", text}, {"password", text},
		{"caCertificate", text}, {"clientCertificate", text}, {"clientKey", text}, {"consumerGroup", text}},
		[]string{"password", "clientKey"}, nil},
	{"nats", []field{{"url", text}, {"jetStream", flag}, {"username", text}, {"password", text}, {"token", text}, {"credentials", text},
		{"caCertificate", text}, {"clientCertificate", text}, {"clientKey", text}, {"consumerGroup", text}},
		[]string{"password", "token", "credentials", "clientKey"}, []string{"nats://", "tls://", "ws://", "wss://"}},
	{"webhook", []field{{"url", text}, {"headers", object}, {"secret", text}},
		[]string{"headers", "secret"}, []string{"https://", "http://"}},
	{"llm", []field{{"url", text}, {"apiKey", text}, {"headers", object}, {"model", text}, {"embeddingModel", text}, {"temperature", text}, {"maxTokens", whole}},
		[]string{"apiKey", "headers"}, []string{"https://", "http://"}},
	{"mcp", []field{{"url", text}, {"headers", object}},
		[]string{"headers"}, []string{"https://", "http://"}},
}

// saslMechanisms are those that a Kafka integration may log in with.
var saslMechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}

// ParseIntegration reads one integration. It returns the integration, or everything
// that is wrong with it; then the integration is nil.
func ParseIntegration(src []byte) (*Integration, []Problem) {
	r := report{strict: true} // the format is our own
	raw := r.document(src)
	if raw == nil {
		return nil, r.problems
	}
	i := r.integration(raw)
	if len(r.problems) > 0 {
		return nil, r.problems
	}
	return i, nil
}

func (r *report) integration(raw []byte) *Integration {
	rec := r.record(nil, raw, integrationFields)
	if expr.KindOf(raw) != expr.Map {
		return nil
	}
	i := &Integration{
		Source: raw, Name: rec.text("name"), Type: rec.text("type"), Description: rec.text("description"),
		Enabled: rec.flag("enabled", true), Configuration: rec.raw("configuration"),
	}
	if i.Name == "" {
		r.add(rootField("name"), "is required: the name by which sinks and events refer to the integration")
	} else if strings.Trim(i.Name, nameLetters) != "" || len(i.Name) > maxIntegrationName {
		r.add(rootField("name"), "found "+quote(i.Name)+", allowed are up to "+strconv.Itoa(maxIntegrationName)+" letters, digits, _, - and .")
	}
	for _, t := range integrationTypes {
		if t.name != i.Type {
			continue
		}
		if i.Configuration == nil {
			r.add(rootField("configuration"), "is required: the connection settings, at least "+t.fields[0].name)
			return i
		}
		r.configuration(r.record(rootField("configuration"), i.Configuration, t.fields), t.fields[0].name, t.schemes)
		r.secretsOnly(rootField("configuration"), i.Configuration)
		return i
	}
	r.add(rootField("type"), "found "+quote(i.Type)+", allowed are kafka, nats, webhook, llm and mcp")
	return i
}

const (
	// nameLetters can stand in a sink, between colons.
	nameLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
	// maxIntegrationName leaves a sink room for a topic.
	maxIntegrationName = 100
)

// configuration checks what the sorts of the fields leave open. A text that names a
// secret is known only where it is used.
func (r *report) configuration(rec record, address string, schemes []string) {
	if rec.text(address) == "" {
		r.add(rec.at.member(address), "is required: the address to connect to")
	}
	if url := rec.text("url"); url != "" && !strings.Contains(url, "${") {
		r.url(rec.at.member("url"), url, schemes)
	}
	for server := range strings.SplitSeq(rec.text("bootstrapServers"), ",") {
		host, port, _ := strings.Cut(strings.Trim(server, " "), ":")
		if server != "" && !strings.Contains(server, "${") && (host == "" || strings.Contains(port, "/")) {
			r.add(rec.at.member("bootstrapServers"), "found "+quote(server)+", allowed are host:port, with commas between several")
		}
	}
	r.login(rec)
	if t := rec.text("temperature"); t != "" {
		if f, err := strconv.ParseFloat(t, 64); err != nil || !(f >= 0 && f <= 2) {
			r.add(rec.at.member("temperature"), "found "+quote(t)+", allowed are 0 to 2")
		}
	}
	for name, value := range expr.Members(rec.raw("headers")) {
		r.fits(rec.at.member("headers").member(name), value, text)
		r.notHidden(rec.at.member("headers").member(name), value)
	}
	for _, m := range rec.have {
		r.notHidden(rec.at.member(m.name), rec.raw(m.name))
	}
}

// notHidden refuses what a read has shown instead of a value.
func (r *report) notHidden(at *place, value []byte) {
	if s, _ := textOf(value); s == Hidden || strings.Contains(s, "://"+Hidden+"@") { // files of credentials have stars too
		r.add(at, "contains the mask "+Hidden+"; give the real value or ${workflow.secrets.NAME}")
	}
}

func (r *report) url(at *place, url string, schemes []string) {
	for _, scheme := range schemes {
		if rest, ok := strings.CutPrefix(url, scheme); ok && rest != "" && rest[0] != '/' && !strings.ContainsAny(url, " \t\r\n") {
			return
		}
	}
	r.add(at, "found "+quote(withoutPassword(url))+", allowed is an address that begins with "+strings.Join(schemes, " or "))
}

// login checks that what identifies us is complete.
func (r *report) login(rec record) {
	if m := rec.text("saslMechanism"); m != "" {
		found := false
		for _, known := range saslMechanisms {
			found = found || m == known
		}
		if !found {
			r.add(rec.at.member("saslMechanism"), "found "+quote(m)+", allowed are "+strings.Join(saslMechanisms, ", "))
		}
	}
	for _, pair := range [][2]string{{"username", "password"}, {"password", "username"}, {"saslMechanism", "username"},
		{"clientCertificate", "clientKey"}, {"clientKey", "clientCertificate"}} {
		if rec.text(pair[0]) != "" && rec.text(pair[1]) == "" {
			r.add(rec.at.member(pair[1]), "is required together with "+pair[0])
		}
	}
}

// secretsOnly refuses expressions that have no value outside an execution.
func (r *report) secretsOnly(at *place, raw []byte) {
	t := r.template(at, raw)
	if t == nil {
		return
	}
	for _, ref := range t.Refs() {
		if ref.Root != "workflow" || ref.Second != "secrets" {
			r.addUnder(at, ref.At, "found ${"+clip(ref.Text)+"}, allowed is ${workflow.secrets.NAME}", "")
		}
	}
}

// Shown gives the integration as readers may see it: values that log in somewhere are
// Hidden, unless they name a secret.
func (i *Integration) Shown() []byte {
	c := []byte(i.Configuration)
	for _, t := range integrationTypes {
		if t.name != i.Type {
			continue
		}
		for _, name := range t.hidden {
			if value, ok := expr.Get(c, name); ok {
				c = expr.SetKey(c, name, hide(value))
			}
		}
	}
	if url := i.Configuration.Text("url"); url != "" {
		c = expr.SetKey(c, "url", expr.AppendString(nil, withoutPassword(url)))
	}
	return expr.SetKey(i.Source, "configuration", c)
}

// hide gives what is shown of a text, or of an object of texts.
func hide(value []byte) []byte {
	if expr.KindOf(value) == expr.Map {
		for name, each := range expr.Members(value) {
			value = expr.SetKey(value, name, hide(each))
		}
		return value
	}
	if s, _ := textOf(value); s == "" || strings.Contains(s, "${workflow.secrets.") {
		return value
	}
	return expr.AppendString(nil, Hidden)
}

// withoutPassword hides who logs in by a URL.
func withoutPassword(url string) string {
	scheme, rest, ok := strings.Cut(url, "://")
	host, path, _ := strings.Cut(rest, "/")
	at := strings.LastIndex(host, "@")
	if !ok || at < 0 || strings.Contains(host, "${workflow.secrets.") {
		return url
	}
	return scheme + "://" + Hidden + host[at:] + rest[len(host):len(rest)-len(path)] + path
}

// Text gives a text, and a number or boolean as it was written.
func (c Configuration) Text(name string) string {
	raw, _ := expr.Get(c, name)
	s, _ := textOf(raw)
	return s
}

// Flag gives a boolean.
func (c Configuration) Flag(name string) bool {
	raw, _ := expr.Get(c, name)
	b, _ := flagOf(raw)
	return b
}

// Int gives an integer, 0 when it is absent.
func (c Configuration) Int(name string) int64 {
	raw, _ := expr.Get(c, name)
	n, _ := intOf(raw)
	return n
}

// Headers gives the names and texts of the field headers, as written.
func (c Configuration) Headers() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		raw, _ := expr.Get(c, "headers")
		for name, value := range expr.Members(raw) {
			if s, ok := textOf(value); ok && !yield(name, s) {
				return
			}
		}
	}
}
