// The rules for all JavaScript of the repository. Run ESLint in the root, with NODE_PATH=dist/sdk-tools/node_modules.
"use strict";

const js = require("@eslint/js");
const stylistic = require("@stylistic/eslint-plugin");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  {
    plugins: { stylistic },
    rules: {
      "eqeqeq": "error",
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-var": "error",
      "prefer-const": "error",
      "strict": ["error", "global"],
      "stylistic/max-len": ["error", 120],
      "stylistic/semi": "error",
    },
  },
  { files: ["**/*.{cjs,mjs}", "sdk/**/*.js"], languageOptions: { globals: globals.node } },
  {
    files: ["internal/dashboard/**/*.js", "internal/test/browser/**/*.js"],
    languageOptions: { ecmaVersion: 2020, sourceType: "script", globals: globals.browser },
    rules: { "stylistic/max-len": ["error", 160] },
  },
];
