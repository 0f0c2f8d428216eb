package def

import (
	"maps"
	"testing"
)

func TestParseIntegration(t *testing.T) {
	i, problems := ParseIntegration([]byte(`{"name":"orders","type":"kafka","description":"d","configuration":{"bootstrapServers":"a:9092, b:9092",
		"tls":"true","saslMechanism":"SCRAM-SHA-512","username":"u","password":"${workflow.secrets.KAFKA}"}}`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	c := i.Configuration
	if i.Name != "orders" || i.Type != "kafka" || !i.Enabled || c.Text("username") != "u" || !c.Flag("tls") {
		t.Errorf("got %+v", i)
	}
	if Sniff(i.Source) != ShapeIntegration {
		t.Errorf("looks like %v", Sniff(i.Source))
	}
	i, problems = ParseIntegration([]byte(`{"name":"m","type":"llm","enabled":false,"configuration":{"url":"https://${workflow.secrets.HOST}/v1",
		"headers":{"X-Org":7},"maxTokens":"100","temperature":0.5}}`))
	if len(problems) > 0 || i.Enabled || i.Configuration.Int("maxTokens") != 100 || maps.Collect(i.Configuration.Headers())["X-Org"] != "7" {
		t.Errorf("got %+v, %v", i, problems)
	}
}

func TestParseIntegrationRefuses(t *testing.T) {
	kafka := func(rest string) string {
		return `{"name":"k","type":"kafka","configuration":{"bootstrapServers":"a:9092"` + rest + `}}`
	}
	for src, want := range map[string]Problem{
		`{"type":"kafka","configuration":{"bootstrapServers":"a"}}`:                               {Path: "name", Message: "is required"},
		`{"name":"a:b","type":"kafka","configuration":{"bootstrapServers":"a"}}`:                  {Path: "name", Message: `found "a:b", allowed are`},
		`{"name":"k","type":"sqs","configuration":{}}`:                                            {Path: "type", Message: `found "sqs", allowed are kafka, nats, webhook, llm and mcp`},
		`{"name":"k","type":"kafka"}`:                                                             {Path: "configuration", Message: "at least bootstrapServers"},
		`{"name":"k","type":"kafka","configuration":{}}`:                                          {Path: "configuration.bootstrapServers", Message: "is required"},
		`{"name":"k","type":"kafka","configuration":{"bootstrapServers":"ssl://a"}}`:              {Path: "configuration.bootstrapServers", Message: "allowed are host:port"},
		`{"name":"k","type":"nats","configuration":{"url":"localhost"}}`:                          {Path: "configuration.url", Message: "begins with nats://"},
		`{"name":"k","type":"mcp","configuration":{"url":"https:///x"}}`:                          {Path: "configuration.url", Message: "begins with https://"},
		`{"name":"k","type":"webhook","configuration":{"url":"https://a","headers":{"A":[]}}}`:    {Path: "configuration.headers.A", Message: "allowed is a string"},
		`{"name":"k","type":"llm","configuration":{"url":"https://a","temperature":3}}`:           {Path: "configuration.temperature", Message: "allowed are 0 to 2"},
		kafka(`,"bootstrapServer":"b"`):                                                           {Path: "configuration.bootstrapServer", Message: `the nearest known one is "bootstrapServers"`},
		kafka(`,"saslMechanism":"GSSAPI","username":"u"`):                                         {Path: "configuration.saslMechanism", Message: "allowed are PLAIN"},
		kafka(`,"saslMechanism":"PLAIN"`):                                                         {Path: "configuration.username", Message: "is required together with saslMechanism"},
		kafka(`,"username":"u"`):                                                                  {Path: "configuration.password", Message: "is required together with username"},
		kafka(`,"username":"u","password":"***"`):                                                 {Path: "configuration.password", Message: "give the real value"},
		`{"name":"k","type":"webhook","configuration":{"url":"https://a","headers":{"A":"***"}}}`: {Path: "configuration.headers.A", Message: "give the real value"},
		`{"name":"k","type":"nats","configuration":{"url":"nats://***@a:4222"}}`:                  {Path: "configuration.url", Message: "give the real value"},
		kafka(`,"username":"${workflow.input.u}"`):                                                {Path: "configuration.username", Message: "allowed is ${workflow.secrets.NAME}"},
		kafka(`,"username":"${workflow.secrets.${x}}"`):                                           {Path: "configuration.username", Message: "allowed is ${workflow.secrets.NAME}"},
		kafka(`,"tls":"perhaps"`):                                                                 {Path: "configuration.tls", Message: "allowed is a boolean"},
		`{"name":"k","kind":"kafka","configuration":{}}`:                                          {Path: "kind", Message: "allowed are name, type, description"},
	} {
		i, problems := ParseIntegration([]byte(src))
		if i != nil || !mentions(problems, want) {
			t.Errorf("%s: got %v, want %v", src, problems, want)
		}
	}
}

func TestCredentialsMayHaveTheStarsOfTheirFile(t *testing.T) {
	src := `{"name":"n","type":"nats","configuration":{"url":"nats://a","credentials":"************ IMPORTANT ************\nSUX"}}`
	if _, problems := ParseIntegration([]byte(src)); problems != nil {
		t.Errorf("got %v", problems)
	}
}

func TestReadersSeeNoPasswordOfAnIntegration(t *testing.T) {
	for src, want := range map[string]string{
		`{"name":"k","type":"kafka","configuration":{"bootstrapServers":"a","username":"u","password":"p","password":"q"}}`:                                        `{"name":"k","type":"kafka","configuration":{"bootstrapServers":"a","username":"u","password":"***"}}`,
		`{"name":"n","type":"nats","configuration":{"url":"nats://u:p@a:4222/x","token":"${workflow.secrets.T}"}}`:                                                 `{"name":"n","type":"nats","configuration":{"url":"nats://***@a:4222/x","token":"${workflow.secrets.T}"}}`,
		`{"name":"w","type":"webhook","configuration":{"url":"https://a/b","headers":{"Authorization":"Bearer x","B":"Bearer ${workflow.secrets.T}"},"secret":5}}`: `{"name":"w","type":"webhook","configuration":{"url":"https://a/b","headers":{"Authorization":"***","B":"Bearer ${workflow.secrets.T}"},"secret":"***"}}`,
	} {
		i, problems := ParseIntegration([]byte(src))
		if i == nil {
			t.Errorf("%s: %v", src, problems)
			continue
		}
		if got := string(i.Shown()); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if again, problems := ParseIntegration(i.Shown()); again != nil {
			t.Errorf("what is shown of %s is taken for its values: %v", i.Name, problems)
		}
	}
}
