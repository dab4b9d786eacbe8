// Fits embedded storefronts to their content. Inside the frame it reports the height; on the embedding page it applies it.
"use strict";
(() => {
  const { origin } = new URL(document.currentScript.src);
  if (document.currentScript.hasAttribute("data-inside")) {
    const report = () => parent.postMessage({ coopnodeHeight: document.documentElement.offsetHeight }, "*");
    new ResizeObserver(report).observe(document.documentElement);
    addEventListener("message", report);
    return;
  }
  const listFrames = () => [...document.querySelectorAll("iframe")].filter(({ src }) => src.startsWith(`${origin}/`));
  addEventListener("message", (event) => {
    const frame = listFrames().find(({ contentWindow }) => contentWindow === event.source);
    if (frame && event.origin === origin && event.data?.coopnodeHeight) frame.height = event.data.coopnodeHeight + 1;
  });
  for (const frame of listFrames()) frame.contentWindow.postMessage("height", "*"); // It may have loaded first.
})();
