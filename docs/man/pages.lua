-- Writes the manual pages from the pages in docs: `make man`, which runs
-- `pandoc lua pages.lua FOLDER-OF-DOC FOLDER-OF-MAN`.

-- Name, section and header of each manual page, and a page that continues it.
local manual = {
  ["configuration.md"] = { "kms-pkcs11.conf", "5", "File Formats" },
  ["kmsctl-commands.md"] = { "kmsctl", "1", "User Commands", "keys.md" },
  ["agents.md"] = { "kmsctl-agent", "1", "User Commands" },
  ["kmsd.md"] = { "kmsd", "8", "System Administration", "kmsd-commands.md" },
  ["backup.md"] = { "kmsd-data", "8", "System Administration", "kmsd-data.md" },
}

local samples = "/usr/share/kms-pkcs11"

-- A terminal is too narrow for tables. Each row becomes an entry: its first cell, then the others with the names of
-- their columns. The column that explains the first one needs no name.
local function entries(block)
  local simple = pandoc.utils.to_simple_table(block)
  local headers = simple.headers
  local list = {}
  for _, row in ipairs(simple.rows) do
    local text = pandoc.Inlines {}
    for column = 2, #row do
      local cell = pandoc.utils.blocks_to_inlines(row[column])
      if #cell > 0 then
        if #row > 2 and pandoc.utils.stringify(headers[column]) ~= "meaning" then
          text:extend(pandoc.utils.blocks_to_inlines(headers[column]))
          text:extend { pandoc.Str ":", pandoc.Space() }
        end
        text:extend(cell)
        if column < #row then
          if not pandoc.utils.stringify(cell):match "%.$" then text:insert(pandoc.Str ".") end
          text:insert(pandoc.Space())
        end
      end
    end
    table.insert(list, { pandoc.utils.blocks_to_inlines(row[1]), { { pandoc.Plain(text) } } })
  end
  return pandoc.DefinitionList(list)
end

-- The text of a link is followed by the manual page or the file that it leads to. A link within the page is plain text.
local function reference(link)
  if link.target:match "^https?:" then return end
  local page = link.target:match "([%w-]+%.md)"
  if not page then return link.content end
  local place = manual[page] and manual[page][1] .. "(" .. manual[page][2] .. ")" or page
  return link.content .. { pandoc.Space(), pandoc.Str "(", pandoc.Strong(place), pandoc.Str ")" }
end

local function heading(header)
  if header.level == 2 then
    header = header:walk { Str = function(word) return pandoc.Str(pandoc.text.upper(word.text)) end }
  end
  header.level = header.level - 1
  return header
end

-- The page's title, "Subject: what it is about", becomes the NAME section that apropos(1) reads.
local function name(title, entry)
  local about = pandoc.utils.stringify(title):gsub("^[^:]+: ", "")
  return { pandoc.Header(1, "NAME"), pandoc.Para { pandoc.Str(entry[1] .. " - " .. about) } }
end

local function see_also(own)
  local list = pandoc.Inlines {}
  for _, page in ipairs { "configuration.md", "kmsctl-commands.md", "agents.md", "kmsd.md", "backup.md" } do
    if page ~= own then
      list:extend { pandoc.Strong(manual[page][1]), pandoc.Str("(" .. manual[page][2] .. "),"), pandoc.Space() }
    end
  end
  list:extend { pandoc.Str "and the manual of the package kms-pkcs11 in ", pandoc.Emph(samples .. "/doc/index.md") }
  return { pandoc.Header(1, "SEE ALSO"), pandoc.Para(list) }
end

local function read(path)
  local file = assert(io.open(path, "r"))
  local text = file:read "a"
  file:close()
  return text
end

-- A page's path below the folder of the manual.
local function find(page)
  for _, folder in ipairs { "", "kms/", "operate/", "recipes/", "reference/" } do
    local file = io.open(arg[1] .. "/" .. folder .. page, "r")
    if file then
      file:close()
      return folder .. page
    end
  end
  error("there is no page " .. page)
end

local function convert(page, entry)
  local source = read(arg[1] .. "/" .. find(page))
  if entry[4] then source = source .. read(arg[1] .. "/" .. find(entry[4])):match "\n## .*" end
  local document = pandoc.read(source, "gfm")
  local title = table.remove(document.blocks, 1)
  local body = document:walk { Table = entries, Link = reference, Header = heading }.blocks
  local blocks = pandoc.Blocks(name(title, entry))
  blocks:extend { pandoc.Header(1, "DESCRIPTION") }
  blocks:extend(body)
  blocks:extend(see_also(page))
  local meta = { title = entry[1]:upper(), section = entry[2], footer = "kms-pkcs11", header = entry[3] }
  local options = { template = pandoc.template.compile(pandoc.template.default "man"), wrap_text = "none" }
  local text = pandoc.write(pandoc.Pandoc(blocks, meta), "man", options)
  local file = assert(io.open(arg[2] .. "/" .. entry[1] .. "." .. entry[2], "w"))
  file:write('.\\" Made from docs/' .. find(page) .. ": change that page, then run `make man`.\n")
  file:write(text)
  file:close()
end

for page, entry in pairs(manual) do convert(page, entry) end
