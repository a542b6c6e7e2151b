# Rewrites what Doxygen cannot parse or would leave out. Each line must keep its number.
s/::inline v[0-9]+//
s/ explicit\(.*\)$//
s/^using ((\w+::)+(\w+));/using \3 = \1;/
# Specializations of other libraries' templates; headers.py restores the names.
s/^struct (std|fmt)::/struct \1__/
