// Prints what programs can use of the Node.js package in a folder. clients_test.go describes the lines.
// Parameters are named by their position, and a result is written as ().
"use strict";

const path = require("node:path");
const ts = require("@typescript/typescript6"); // TypeScript 7 has no stable compiler API

const folder = path.resolve(process.argv[2]);
const PRIMITIVE = ts.TypeFlags.StringLike | ts.TypeFlags.NumberLike | ts.TypeFlags.BooleanLike;

// entriesOf yields the source files that an entry of "exports" in package.json leads to, with their conditions.
function* entriesOf(target, conditions) {
  if (target.types) {
    yield { conditions, file: path.join(folder, target.types.replace("dist", "src").replace(".d.", ".")) };
    return;
  }
  for (const [condition, inner] of Object.entries(target)) {
    yield* entriesOf(inner, condition === "default" ? conditions : [...conditions, condition]);
  }
}

const entries = Object.entries(require(path.join(folder, "package.json")).exports).flatMap(([subpath, target]) =>
  [...entriesOf(target, [])].map((entry) => ({ ...entry, name: `weir-client${subpath.slice(1)}` })));
// The types of Node.js and of the DOM are left out, so that the lines do not depend on their versions.
const program = ts.createProgram(entries.map((entry) => entry.file), {
  strict: true, target: ts.ScriptTarget.ES2021, module: ts.ModuleKind.Node16, lib: ["lib.es5.d.ts"], types: [],
});
const checker = program.getTypeChecker();

const exportsOf = (entry) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry.file)));
const resolved = (symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
const exported = new Set(entries.flatMap(exportsOf).map(resolved));
const typeOf = (symbol) => checker.getTypeOfSymbolAtLocation(symbol, symbol.declarations[0]);

// isOptions reports whether programs make the values of an exported type. The package makes those of the others.
const isOptions = (symbol) => /(Options|Request)$/.test(symbol.name);

function isPublic(symbol) {
  const [declaration] = symbol.declarations || [];
  return declaration && declaration.getSourceFile().fileName.startsWith(path.join(folder, "src"))
    && !symbol.name.startsWith("#")
    && !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier)
    && !symbol.getJsDocTags().some((tag) => tag.name === "internal");
}

// describe prints a type. given says that programs make its values, and outer has the types that contain it.
function describe(name, type, given, outer) {
  console.log(`name ${name}`);
  for (const part of type.isUnion() ? type.types : [type]) {
    // An exported type is described under its own name. Options are also described at each call that takes them.
    const elsewhere = outer.length > 0 && exported.has(part.symbol) && !isOptions(part.symbol);
    // Programs get the instances of a class from the package, so its new members require nothing of them.
    const givenInstance = given && part.symbol && part.symbol.flags & ts.SymbolFlags.Class;
    if (part.flags & PRIMITIVE) {
      console.log(`type ${name} ${checker.typeToString(part)}`);
    } else if (part.symbol && ["Array", "ReadonlyArray", "Promise"].includes(part.symbol.name)) {
      const suffix = part.symbol.name === "Promise" ? ".then" : "[]";
      describe(name + suffix, checker.getTypeArguments(part)[0], given, [...outer, part]);
    } else if (!elsewhere && !givenInstance && !outer.includes(part)) {
      describeObject(name, part, given, [...outer, part]);
    }
  }
}

function describeObject(name, type, given, outer) {
  for (const property of type.getProperties().filter(isPublic)) {
    if (given && !(property.flags & ts.SymbolFlags.Optional)) console.log(`requires ${name} ${property.name}`);
    describe(`${name}.${property.name}`, typeOf(property), given, outer);
  }
  for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
    signature.parameters.filter((parameter) => parameter.valueDeclaration).forEach((parameter, i) => {
      const declaration = parameter.valueDeclaration;
      const optional = checker.isOptionalParameter(declaration) || declaration.dotDotDotToken;
      if (!given && !optional) console.log(`requires ${name} ${i + 1}`);
      describe(`${name}(${i + 1})`, typeOf(parameter), !given, outer);
    });
    describe(`${name}()`, signature.getReturnType(), given, outer);
  }
}

for (const entry of entries) {
  for (const symbol of exportsOf(entry)) {
    const name = `${entry.name}.${symbol.name}`;
    const target = resolved(symbol);
    if (entry.conditions.length > 0) {
      console.log(`${entry.conditions.join(",")} ${name}`);
      continue;
    }
    if (target.flags & ts.SymbolFlags.Value) describe(name, typeOf(target), false, []);
    if (target.flags & ts.SymbolFlags.Type) {
      const declared = checker.getDeclaredTypeOfSymbol(target);
      describe(name, declared, isOptions(target), []);
      for (const base of (declared.isClass() && declared.getBaseTypes()) || []) {
        console.log(`base ${name} ${checker.typeToString(base)}`);
      }
    }
  }
}
