// Lists what the built package offers, one fact a line.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { API, ModifierFlags, ObjectFlags, SignatureKind, SymbolFlags, TypeFlags } from "typescript/sync";

const root = new URL("..", import.meta.url);
const path = (file) => fileURLToPath(new URL(file, root));

/**
 * Each alternative of a union and each parameter has its own line, so an addition leaves the other lines true.
 * `f(1)` is the first parameter of `f`, `f()` its result, and `?` marks what may be undefined.
 */
function* describe(checker, name, type, expand) {
  const inner = (name, type) => describe(checker, name, type, false);
  if (type.flags & TypeFlags.BooleanLike) yield `${name}: boolean`;
  else if (type.getAliasSymbol() && !expand) yield `${name}: ${checker.typeToString(type)}`;
  else if (type.isUnionType()) {
    const defined = type.getTypes().filter((alternative) => !(alternative.flags & TypeFlags.Undefined));
    const optional = defined.length < type.getTypes().length;
    for (const alternative of defined) yield* inner(optional ? `${name}?` : name, alternative);
  } else if (type.flags & TypeFlags.Object && (expand || type.objectFlags & ObjectFlags.Anonymous)) {
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const signature of checker.getSignaturesOfType(type, kind)) {
        for (const [i, parameter] of signature.getParameters().entries())
          yield* inner(`${name}(${i + 1})`, checker.getTypeOfSymbol(parameter));
        yield* inner(`${name}()`, checker.getReturnTypeOfSignature(signature));
      }
    }
    for (const member of checker.getPropertiesOfType(type)) {
      const inherited = !member.declarations.some((declaration) => declaration.path.includes("/dist/"));
      const isPrivate =
        !inherited && member.declarations.some((declaration) => declaration.resolve().modifierFlags & ModifierFlags.Private);
      if (!inherited && !isPrivate) yield* inner(`${name}.${member.name}`, checker.getTypeOfSymbol(member));
    }
  } else yield `${name}: ${checker.typeToString(type)}`;
}

/** The declared types of what an entry exports. Events and error codes are among their members. */
function* declared(api, entry, file) {
  const program = api.createProgram([file], { strict: true, types: [] });
  const { checker } = program.getProject();
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
    const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & SymbolFlags.Type)
      yield* describe(checker, `${entry} type ${exported.name}`, checker.getDeclaredTypeOfSymbol(symbol), true);
    if (symbol.flags & SymbolFlags.Value)
      yield* describe(checker, `${entry} value ${exported.name}`, checker.getTypeOfSymbol(symbol), true);
  }
}

/** The values that a module exports. It is not run, since `/react` finds no React here. */
async function values(file) {
  const { metafile } = await build({
    entryPoints: [path(file)],
    bundle: true,
    external: ["react"],
    format: "esm",
    write: false,
    metafile: true,
  });
  return Object.values(metafile.outputs)[0].exports;
}

export async function offeredByPackage() {
  const { name, exports } = JSON.parse(readFileSync(path("package.json"), "utf8"));
  const lines = (await values("barrage.js")).map((value) => `/sdk/barrage.js exports ${value}`);
  const api = new API({ cwd: path(".") });
  try {
    for (const [subpath, files] of Object.entries(exports)) {
      const entry = name + subpath.slice(1);
      lines.push(`${entry} is an entry`);
      if (!files.types) continue;
      for (const value of await values(files.default)) lines.push(`${entry} exports ${value}`);
      lines.push(...declared(api, entry, path(files.types)));
    }
  } finally {
    api.close();
  }
  return [...new Set(lines)].sort();
}
