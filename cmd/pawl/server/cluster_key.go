package server

import "github.com/pawlhq/pawl/keyring"

// ClusterKeys reads the cluster key. It returns nil if the configuration has none.
func (c *Config) ClusterKeys() (*keyring.Source, error) {
	var ring *keyring.Ring
	var err error
	setting := "cluster_key"
	switch {
	case c.ClusterKey != "":
		ring, err = keyring.Parse(c.ClusterKey)
	case c.KeyDirectory != "":
		setting = "keys"
		ring, err = keyring.ReadDirectory(c.KeyDirectory)
	default:
		return nil, nil
	}
	if err != nil {
		return nil, c.bad(setting, err.Error())
	}
	return keyring.NewSource(ring), nil
}
