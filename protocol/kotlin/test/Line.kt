package im.barrage.test

import com.google.gson.GsonBuilder
import com.google.gson.ToNumberPolicy

/** A JSON object. Its numbers are of type Long. */
typealias Line = Map<String, Any?>

private val gson = GsonBuilder().setObjectToNumberStrategy(ToNumberPolicy.LONG_OR_DOUBLE).create()

@Suppress("UNCHECKED_CAST")
fun asLine(value: Any?): Line? = value as Line?

fun parseLine(text: String): Line = asLine(gson.fromJson(text, Map::class.java))!!

fun toJson(value: Any?): String = gson.toJson(value)

fun Line.child(key: String): Line? = asLine(get(key))

fun Line.text(key: String): String? = get(key) as String?

fun Line.number(key: String): Long? = get(key) as Long?

fun Line.texts(key: String): List<String>? = (get(key) as List<*>?)?.map { "$it" }
