const LENGTH_MAX = 1000

/**
 * An error message for a client, cut at 1,000 characters. Messages quote names and values that the client sent, which may be as long as a
 * string can be: with a few words around it, the answer could not be encoded. The encoder cuts every error message. Handlers cut those of
 * which one request can cause thousands, so that they take no memory until then.
 */
export function errorText(message: string): string {
  return message.length <= LENGTH_MAX ? message : `${message.slice(0, LENGTH_MAX)}…`
}

/** Begins Kafka's message for this case of INVALID_CONFIG, which has no error code of its own. */
export const UNKNOWN_TOPIC_CONFIG = 'Unknown topic config name'
