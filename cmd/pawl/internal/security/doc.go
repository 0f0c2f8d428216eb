// Package security has the commands that manage identities and access: context, login, logout, whoami, can, account,
// token, role, grant, ungrant, provider, access and audit. It also has init and keys, which manage the key directory.
//
// Package main adds the commands to its tree.
package security
