/** Tell the operator. Other members choose some texts, so control characters are replaced (§13). */
export function log(text) {
  console.log(new Date().toISOString(), text.replace(/[\p{Cc}\p{Cf}]/gu, " "));
}

/** A handler for a failed background task, which must not stop the node. */
export const logFailure = (task) => (error) => log(`Could not ${task}: ${error.message}`);
