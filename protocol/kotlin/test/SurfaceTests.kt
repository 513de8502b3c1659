package im.barrage.test

import im.barrage.ErrorCode
import java.io.File
import java.io.PrintWriter
import java.io.StringWriter
import java.util.spi.ToolProvider
import kotlin.metadata.ClassKind
import kotlin.metadata.KmClass
import kotlin.metadata.KmClassifier
import kotlin.metadata.KmType
import kotlin.metadata.KmValueParameter
import kotlin.metadata.Modality
import kotlin.metadata.Visibility
import kotlin.metadata.declaresDefaultValue
import kotlin.metadata.isData
import kotlin.metadata.isNullable
import kotlin.metadata.isSuspend
import kotlin.metadata.isVar
import kotlin.metadata.jvm.KotlinClassMetadata
import kotlin.metadata.kind
import kotlin.metadata.modality
import kotlin.metadata.visibility
import kotlin.test.assertEquals
import kotlin.test.assertTrue

private val classes = File("build/classes")
private val classFiles = classes.walk().filter { it.extension == "class" }.toList()

/** What the compiled library offers to apps, and what it needs of its platform. */
val surfaceTests: Tests = mapOf(
    "api.txt is current" to {
        val api = publicClasses().flatMap(::describe).sorted()
        if (System.getenv("UPDATE") == "1") File("api.txt").writeText(api.joinToString("\n", postfix = "\n"))

        val listed = File("api.txt").readLines()
        assertEquals(emptyList(), (api - listed.toSet()) + (listed - api.toSet()), "run UPDATE=1 make test-kotlin, and read the diff")
    },
    // A new value, subclass, property or member would break apps that use these.
    "the API has no enum, interface, sealed class or data class" to {
        val rigid = publicClasses().filter {
            it.kind == ClassKind.ENUM_CLASS || it.kind == ClassKind.INTERFACE || it.modality == Modality.SEALED || it.isData
        }
        assertEquals(emptyList(), rigid.map { it.name })
    },
    "the library uses only the members in platform.txt" to {
        val allowed = File("platform.txt").readLines().filter { it.isNotEmpty() && !it.startsWith("#") }.toSet()
        val used = usedMembers()
        assertEquals("", (used - allowed).sorted().joinToString("\n"), "check these as platform.txt says, and add them")
        assertEquals("", (allowed - used).joinToString("\n"), "remove these from platform.txt")
    },
    // The JavaScript SDK's tables are generated from the server's.
    "the server has the codes and the limits" to {
        val constants = ErrorCode.Companion::class.java.methods.filter { it.returnType == ErrorCode::class.java }
        val names = constants.map { "${it.invoke(ErrorCode)}" }.toSet()
        val own = setOf("unreachable", "token_failed", "publish_timeout", "user_changed", "bad_frame", "closed")
        assertEquals(own, names - find("../js/src/codes.ts", """(?<=\d: ")\w+"""))

        fun limits(path: String) = find(path, """(?<=const )(val )?\w+ = [\d_]+""").map { it.replace(Regex("val |_"), "").lowercase() }
        val ours = limits("src/im/barrage/internal/Limits.kt")
        assertTrue(ours.isNotEmpty())
        assertEquals(emptyList(), ours - limits("../js/src/limits.ts").toSet())
    },
)

private fun find(path: String, pattern: String) = Regex(pattern).findAll(File(path).readText()).map { it.value }.toSet()

/** Returns lines such as `java/util/TreeMap.firstKey:()Ljava/lang/Object;`. */
private fun usedMembers(): Set<String> {
    val output = StringWriter()
    val writer = PrintWriter(output)
    assertEquals(0, ToolProvider.findFirst("javap").get().run(writer, writer, "-c", "-p", *classFiles.map { "$it" }.toTypedArray()))

    val references = Regex("""// (?:InterfaceMethod|Method|Field) (\S+/\S+\.\S+)""").findAll("$output").map { it.groupValues[1] }
    return references.filterNot { it.startsWith("im/barrage/") || it.startsWith("kotlin") }.toSet()
}

private fun publicClasses(): List<KmClass> {
    val all = classFiles.mapNotNull { file ->
        val name = file.relativeTo(classes).invariantSeparatorsPath.removeSuffix(".class").replace('/', '.')
        val metadata = Class.forName(name, false, ErrorCode::class.java.classLoader).getAnnotation(Metadata::class.java)
        when (val content = metadata?.let(KotlinClassMetadata::readStrict)) {
            is KotlinClassMetadata.Class -> content.kmClass
            is KotlinClassMetadata.FileFacade -> {
                val visibilities = with(content.kmPackage) { functions.map { it.visibility } + properties.map { it.visibility } }
                assertTrue(Visibility.PUBLIC !in visibilities, "$name has public members outside a class, which api.txt cannot list")
                null
            }
            else -> null
        }
    }

    val public = all.filter { it.visibility == Visibility.PUBLIC }.associateBy { it.name }
    return public.values.filter { it.name.substringBefore('.') in public }
}

/** Returns a line for each promise of a class. A compatible addition only adds lines. */
private fun describe(type: KmClass): List<String> {
    val declaration = "${type.modality} ${type.kind}".lowercase().replace('_', ' ')
    val supertypes = type.supertypes.map { "is ${describe(it)}" }
    val constructors = type.constructors.filter { it.visibility == Visibility.PUBLIC }.map { "constructor${describe(it.valueParameters)}" }
    val properties = type.properties.filter { it.visibility == Visibility.PUBLIC }.map {
        "${if (it.isVar) "var" else "val"} ${it.name}: ${describe(it.returnType)}"
    }
    val functions = type.functions.filter { it.visibility == Visibility.PUBLIC }.map {
        "${if (it.isSuspend) "suspend " else ""}fun ${it.name}${describe(it.valueParameters)}: ${describe(it.returnType)}"
    }
    return (supertypes + declaration + constructors + properties + functions).map { "${type.name.removePrefix("im/barrage/")}: $it" }
}

private fun describe(parameters: List<KmValueParameter>): String =
    parameters.joinToString(prefix = "(", postfix = ")") {
        "${it.name}: ${describe(it.type)}${if (it.declaresDefaultValue) " = …" else ""}"
    }

private fun describe(type: KmType): String {
    val name = (type.classifier as KmClassifier.Class).name.substringAfterLast('/')
    val arguments = type.arguments.joinToString { it.type?.let(::describe) ?: "*" }
    return name + (if (arguments.isEmpty()) "" else "<$arguments>") + (if (type.isNullable) "?" else "")
}
