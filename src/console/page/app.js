document.getElementById("session").textContent = await (await fetch("api/session")).text();
