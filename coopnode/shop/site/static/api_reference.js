// Sends the request in the API reference's "Try it" form to this site, and shows the response.
"use strict";
const MAX_SHOWN_CHARS = 100_000;
const requestForm = document.querySelector(".api-request");
const responseStatus = document.getElementById("response-status");
const responseBody = document.getElementById("response-body");
let pendingRequest = new AbortController();

async function sendRequest(event) {
  event.preventDefault();
  pendingRequest.abort();
  pendingRequest = new AbortController();
  const { signal } = pendingRequest;
  const readField = (name) => document.getElementById(`request-${name}`)?.value;
  const body = readField("body");
  const headers = {};
  if (body) headers["Content-Type"] = "application/json";
  if (readField("token")) headers.Authorization = `Bearer ${readField("token")}`;
  const button = requestForm.querySelector("button");
  button.disabled = true; // A double click must not order twice.
  responseStatus.textContent = "Sending…";
  responseBody.textContent = "";
  try {
    const options = { method: requestForm.dataset.method, headers, body, signal, credentials: "omit" };
    const response = await fetch(location.origin + readField("target"), options).finally(() => (button.disabled = false));
    responseStatus.textContent = `${response.status} ${response.statusText}`;
    await showBody(response);
  } catch (error) {
    if (!signal.aborted) responseStatus.textContent = `The request failed: ${error.message}`;
  }
}

async function showBody(response) {
  const type = response.headers.get("Content-Type") ?? "";
  if (/[/+]json/.test(type)) {
    responseBody.textContent = JSON.stringify(await response.json(), null, 2);
  } else if (/^text|ndjson|xml/.test(type)) {
    await showStream(response.body.pipeThrough(new TextDecoderStream()).getReader());
  } else {
    responseBody.textContent = `${(await response.blob()).size} bytes of ${type}`;
  }
}

// The export can be huge, and the stream of changes never ends.
async function showStream(reader) {
  while (responseBody.textContent.length < MAX_SHOWN_CHARS) {
    const { done, value } = await reader.read();
    if (done) return;
    responseBody.append(value);
  }
  responseBody.append("…");
  await reader.cancel();
}

if (requestForm) {
  requestForm.hidden = false;
  requestForm.addEventListener("submit", sendRequest);
}
