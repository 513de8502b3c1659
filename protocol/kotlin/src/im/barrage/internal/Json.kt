package im.barrage.internal

import com.google.gson.Gson
import com.google.gson.JsonArray
import com.google.gson.JsonElement
import com.google.gson.JsonObject
import com.google.gson.JsonPrimitive
import okio.ByteString
import java.io.IOException

/** The server has sent something that breaks the protocol. */
internal class InvalidFrameException(message: String) : Exception(message)

/**
 * A JSON object that the server has sent. An absent field has its default, and one of the wrong type throws [InvalidFrameException].
 *
 * Only Gson's tree is used. It needs no reflection, so apps need no rules for R8.
 */
internal data class Json(val fields: JsonObject = JsonObject()) {
    operator fun contains(key: String): Boolean = field(key) != null

    fun long(key: String, absent: Long = 0): Long = primitive(key) { it.isNumber }?.asLong ?: absent

    fun int(key: String, absent: Int = 0): Int = long(key, absent.toLong()).toInt()

    fun string(key: String, absent: String = ""): String = primitive(key) { it.isString }?.asString ?: absent

    fun flag(key: String): Boolean = primitive(key) { it.isBoolean }?.asBoolean ?: false

    fun bytes(key: String): ByteString = ByteString.decodeBase64(string(key)) ?: invalid(key)

    fun child(key: String): Json? = field(key)?.let { Json(it as? JsonObject ?: invalid(key)) }

    fun required(key: String): Json = child(key) ?: invalid(key)

    fun children(key: String): List<Json> = items(key).map { Json(it as? JsonObject ?: invalid(key)) }

    fun strings(key: String): List<String> = items(key).map { (it as? JsonPrimitive ?: invalid(key)).asString }

    override fun toString(): String = fields.toString()

    private fun field(key: String): JsonElement? = fields.get(key)?.takeUnless { it.isJsonNull }

    private fun primitive(key: String, hasType: (JsonPrimitive) -> Boolean): JsonPrimitive? =
        field(key)?.let { (it as? JsonPrimitive)?.takeIf(hasType) ?: invalid(key) }

    private fun items(key: String): Iterable<JsonElement> {
        val value = field(key) ?: return emptyList()
        return if (value.isJsonArray) value.asJsonArray else invalid(key)
    }

    private fun invalid(key: String): Nothing = throw InvalidFrameException("$key is missing or has the wrong type")

    companion object {
        private val tree = Gson().getAdapter(JsonElement::class.java)

        fun parse(text: String): Json {
            val value = try {
                tree.fromJson(text)
            } catch (_: IOException) {
                null
            }
            return Json(value as? JsonObject ?: throw InvalidFrameException("it is not a JSON object"))
        }
    }
}

/** The fields of a command. Those that are null are left out. */
internal typealias Fields = Map<String, Any?>

internal fun Fields.toJsonObject(): JsonObject {
    val result = JsonObject()
    for ((key, value) in this) {
        if (value != null) result.add(key, elementOf(value))
    }
    return result
}

private fun elementOf(value: Any): JsonElement = when (value) {
    is Boolean -> JsonPrimitive(value)
    is Number -> JsonPrimitive(value)
    is Json -> value.fields
    is ByteString -> JsonPrimitive(value.base64())
    is Map<*, *> -> value.mapKeys { "${it.key}" }.toJsonObject()
    is List<*> -> JsonArray().apply { value.filterNotNull().forEach { add(elementOf(it)) } }
    else -> JsonPrimitive("$value")
}
