"""Version 1 of the API. The modules are generated from the schemas in proto/api/v1."""
