// Creates and uses passkeys. A form with `data-passkey` is submitted with the authenticator's response in its field
// `passkey`. Where browsers do not allow passkeys, the form shows the reason instead of its button.
"use strict";
{
  const fromHex = (text) => Uint8Array.from(text.match(/../g), (pair) => parseInt(pair, 16));
  const toBase64Url = (buffer) =>
    btoa(String.fromCharCode(...new Uint8Array(buffer))).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

  const findObstacle = () => {
    if (/^(\[.*\]|[0-9.]+)$/.test(location.hostname)) return "ip";
    if (!window.isSecureContext) return "insecure";
    return window.PublicKeyCredential ? "" : "unsupported";
  };

  const requestCredential = ({ passkey, challenge, credentials, shop, username, handle }) => {
    const known = credentials.split(" ").filter(Boolean).map((id) => ({ type: "public-key", id: fromHex(id) }));
    if (passkey === "get") {
      return navigator.credentials.get({
        publicKey: { challenge: fromHex(challenge), allowCredentials: known, userVerification: "required" },
      });
    }
    return navigator.credentials.create({
      publicKey: {
        challenge: fromHex(challenge),
        rp: { name: shop },
        user: { id: fromHex(handle), name: username, displayName: `${username} (${shop})` },
        pubKeyCredParams: [-8, -7, -257].map((alg) => ({ type: "public-key", alg })), // EdDSA, ES256, RS256
        authenticatorSelection: { residentKey: "required", userVerification: "required" },
        excludeCredentials: known,
      },
    });
  };

  const serialize = ({ id, type, response }) => {
    const names = ["clientDataJSON", "attestationObject", "authenticatorData", "signature"];
    const parts = names.filter((name) => response[name]).map((name) => [name, toBase64Url(response[name])]);
    return JSON.stringify({ id, rawId: id, type, response: Object.fromEntries(parts) });
  };

  for (const form of document.querySelectorAll("form[data-passkey]")) {
    const show = (state) => (form.querySelector(`[data-state="${state}"]`).hidden = false);
    show(findObstacle() || "ready");
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      try {
        form.elements.passkey.value = serialize(await requestCredential(form.dataset));
        form.submit();
      } catch {
        show("failed");
      }
    });
  }
}
