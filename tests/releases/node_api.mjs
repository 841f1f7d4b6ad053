// node_api.mjs DIRECTORY prints the public API of the built client there, for bindings.py.
import { createRequire } from "node:module";
import path from "node:path";

const directory = path.resolve(process.argv[2]);
const ts = createRequire(`${directory}/`)("typescript");
const dist = `${directory}/dist/`;
const program = ts.createProgram([`${dist}index.d.ts`], {
  strict: true, module: ts.ModuleKind.Node16, lib: ["lib.es2022.d.ts"], types: [],
});
const checker = program.getTypeChecker();
const HIDDEN = ts.ModifierFlags.NonPublicAccessibilityModifier;
const facts = {};

const text = (type) => checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation);
const alternatives = (type) => (type.isUnion() ? type.types : [type]);

function isPublic(declaration) {
  return declaration?.getSourceFile().fileName.startsWith(dist)
    && !(declaration.name && ts.isPrivateIdentifier(declaration.name))
    && !(ts.getCombinedModifierFlags(declaration) & HIDDEN);
}

const membersOf = (type) => type.getProperties().filter((one) => isPublic(one.declarations?.[0]));

/** What a caller passes may gain alternatives, and optional members. */
function noteInput(name, type) {
  for (const one of alternatives(type)) {
    const members = one.isClass() ? [] : membersOf(one);
    if (members.length === 0) {
      facts[`${name} accepts ${text(one)}`] = true;
      continue;
    }
    for (const member of members) {
      for (const value of alternatives(checker.getTypeOfSymbol(member))) {
        facts[`${name}.${member.name} accepts ${text(value)}`] = true;
      }
    }
    facts[`${name} needs`] = members
      .filter((member) => !(member.flags & ts.SymbolFlags.Optional)).map((member) => member.name);
  }
}

function noteSignatures(called, signatures) {
  signatures.filter((one) => isPublic(one.declaration)).forEach((signature, overload) => {
    const name = overload ? `${called}#${overload}` : called;
    facts[`${name} returns`] = text(signature.getReturnType());
    facts[`${name} needs`] = signature.parameters.flatMap((parameter, position) => {
      const { dotDotDotToken: rest, questionToken: optional } = parameter.valueDeclaration;
      noteInput(`${name}(${rest ? "..." : ""}${position})`, checker.getTypeOfSymbol(parameter));
      return rest || optional ? [] : [`argument ${position}`];
    });
  });
}

function noteType(name, type) {
  facts[`type ${name}`] = true;
  if (type.isUnion() || /(Options|Bounds)$/.test(name)) {
    noteInput(name, type);
    return;
  }
  for (const base of type.getBaseTypes() ?? []) facts[`${name} is ${text(base)}`] = true;
  for (const member of membersOf(type)) {
    const key = `${name}.${checker.symbolToString(member)}`;
    const value = checker.getTypeOfSymbol(member);
    if (member.flags & ts.SymbolFlags.Method) noteSignatures(key, value.getCallSignatures());
    else facts[key] = text(value);
  }
}

const index = program.getSourceFile(`${dist}index.d.ts`);
if (!index) throw new Error(`${directory} is not built; run ./dev clients`);
const values = createRequire(dist)("./index.js");
for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(index))) {
  const { name, flags } = exported;
  const symbol = flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  if (symbol.flags & ts.SymbolFlags.Type) noteType(name, checker.getDeclaredTypeOfSymbol(symbol));
  if (name in values) {
    const type = checker.getTypeOfSymbol(symbol);
    facts[`value ${name}`] = typeof values[name];
    noteSignatures(name, type.getCallSignatures());
    noteSignatures(`new ${name}`, type.getConstructSignatures());
  }
}
console.log(JSON.stringify(facts));
