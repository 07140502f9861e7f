// `cargo xtask lint` installs these packages in target/compat, and names that folder in NODE_PATH.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [js.configs.recommended, { languageOptions: { globals: { ...globals.browser, ...globals.node } } }];
