#!/usr/bin/env python3
"""A page in a headless Chromium, told what to do by lines on standard input; each is answered by a line: "ok", or what
went wrong.

  browser.py PROGRAM URL

  wait PATTERN                 until the page's text matches the regular expression, for 60 s at most
  type SELECTOR TEXT           into an input
  shot FILE WIDTH light|dark   a picture of the whole page, as wide as that
  fits WIDTH                   nothing reaches beyond the right edge of a page as wide as that
  renders MS                   it shows what the monitor says within so many milliseconds
  errors                       the console has had none
"""
import base64
import json
import os
import re
import subprocess
import sys
import time

to_browser, to_us = os.pipe(), os.pipe()


def take_pipes():  # the browser reads descriptor 3 and writes 4
    reader, writer = os.dup(to_browser[0]), os.dup(to_us[1])
    os.dup2(reader, 3)
    os.dup2(writer, 4)


browser = subprocess.Popen(
    [sys.argv[1], "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--remote-debugging-pipe",
     "about:blank"], close_fds=False, preexec_fn=take_pipes, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
os.close(to_browser[0])
os.close(to_us[1])
heard = os.fdopen(to_us[0], "rb", buffering=0)
errors, number, rest = [], 0, b""


def receive():
    global rest
    while b"\0" not in rest:
        more = heard.read(1 << 16)
        if not more:
            raise RuntimeError("the browser has ended")
        rest += more
    message, rest = rest.split(b"\0", 1)
    return json.loads(message)


def call(method, session=None, **parameters):
    global number
    number += 1
    message = {"id": number, "method": method, "params": parameters}
    if session:
        message["sessionId"] = session
    os.write(to_browser[1], json.dumps(message).encode() + b"\0")
    while True:
        answer = receive()
        if answer.get("id") == number:
            if "error" in answer:
                raise RuntimeError(f"{method}: {answer['error']['message']}")
            return answer["result"]
        about, what = answer.get("method"), answer.get("params", {})
        if about == "Runtime.exceptionThrown":
            errors.append(what["exceptionDetails"].get("exception", {}).get("description", "an exception"))
        elif about == "Runtime.consoleAPICalled" and what["type"] == "error":
            errors.append(str(what["args"]))
        elif about == "Log.entryAdded" and what["entry"]["level"] == "error":
            errors.append(what["entry"]["text"])


target = call("Target.createTarget", url="about:blank")["targetId"]
page = call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
for domain in ("Runtime", "Log", "Page"):
    call(domain + ".enable", page)
call("Page.navigate", page, url=sys.argv[2])


def value(expression):
    return call("Runtime.evaluate", page, expression=expression, returnByValue=True, awaitPromise=True)["result"].get("value")


def resize(width, height=900):
    call("Emulation.setDeviceMetricsOverride", page, width=width, height=height, deviceScaleFactor=1, mobile=False)


def obey(command, *words):
    if command == "wait":
        pattern, end = " ".join(words), time.monotonic() + 60
        while not re.search(pattern, text := value("document.body.innerText") or ""):
            if time.monotonic() > end:
                return f"the page never said '{pattern}', but: {text!r}"
            time.sleep(0.1)
    elif command == "type":
        value(f"{{const e = document.querySelector({json.dumps(words[0])}); e.value = {json.dumps(words[1])}; "
              "e.dispatchEvent(new Event('input'))}")
    elif command == "shot":
        call("Emulation.setEmulatedMedia", page, features=[{"name": "prefers-color-scheme", "value": words[2]}])
        resize(int(words[1]))
        resize(int(words[1]), value("document.documentElement.scrollHeight"))
        picture = call("Page.captureScreenshot", page)["data"]
        with open(words[0], "wb") as out:
            out.write(base64.b64decode(picture))
    elif command == "fits":
        resize(int(words[0]))
        if (wide := value("document.documentElement.scrollWidth")) > int(words[0]):
            return f"the page is {wide} wide"
    elif command == "renders":
        # The best of five: other programs may have had the processor.
        took = min(value("""(async () => {
            const data = await (await fetch('/api/overview')).text(), begin = performance.now()
            source.dispatchEvent(new MessageEvent('overview', {data}))
            document.body.getBoundingClientRect()
            return performance.now() - begin
        })()""") or float("inf") for _ in range(5))
        if took > float(words[0]):
            return f"it took {took} ms"
    elif command == "errors":
        value("1")  # takes what came meanwhile
        if errors:
            return "; ".join(errors).replace("\n", " ")
    else:
        return "no such command"
    return "ok"


try:
    for line in sys.stdin:
        print(obey(*line.split()).replace("\n", " "), flush=True)
finally:
    browser.terminate()
    browser.wait()
