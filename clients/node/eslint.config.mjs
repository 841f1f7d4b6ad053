// For all new JavaScript and TypeScript. ./dev lint --new applies it from the root.
import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

export default typescript.config(
  js.configs.recommended,
  { files: ["layers/console/**"], languageOptions: { globals: globals.browser } },
  {
    ignores: ["layers/console/**"],
    languageOptions: { globals: globals.node },
    rules: { "max-len": ["error", 100] },
  },
  { files: ["**/*.{ts,mts}"], extends: [typescript.configs.strict] },
);
