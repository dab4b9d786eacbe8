/** Input that violates the protocol, with the reason for rejecting it (§1.2). */
export class ProtocolError extends Error {
  constructor(reason) {
    super(reason);
    this.reason = reason;
  }
}

/** Throw a ProtocolError unless the condition holds. */
export function check(condition, reason) {
  if (!condition) throw new ProtocolError(reason);
}

/** Run an action and return `{value}`, or `{reason}` if it rejects its input. Other errors pass through. */
export function attempt(action) {
  try {
    return { value: action() };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return { reason: error.reason };
  }
}
