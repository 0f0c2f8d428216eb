# The TypeScript SDK. Its targets need Node 20 with npm.
TS_SDK = sdk/typescript

.PHONY: typescript-sdk-packages typescript-sdk-build typescript-sdk-generate

typescript-sdk-generate: typescript-sdk-packages ## the TypeScript SDK's code from the schemas in proto
	node $(TS_SDK)/scripts/generate.js

typescript-sdk-build: typescript-sdk-packages
	node $(TS_SDK)/scripts/build.js

typescript-sdk-packages: $(TS_SDK)/node_modules/ready
$(TS_SDK)/node_modules/ready: $(TS_SDK)/package-lock.json
	npm --prefix $(TS_SDK) ci --ignore-scripts
	touch $@
